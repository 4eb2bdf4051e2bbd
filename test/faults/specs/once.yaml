fault: all
seed: 1
injections: 32
duration: 10m
every: 300ms
hold: 600ms
delay: 2ms
why: each fault once, which checks the simulation's model
