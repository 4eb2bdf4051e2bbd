fault: learners
seed: 1
injections: 4
duration: 3m
every: 200ms
hold: 300ms
why: a sole voter with learners fails during a write, and a member joins under steady reads with a wide-area delay
