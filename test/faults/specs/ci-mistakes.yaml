fault: mistakes
seed: 1
injections: 14
duration: 3m
every: 200ms
hold: 400ms
