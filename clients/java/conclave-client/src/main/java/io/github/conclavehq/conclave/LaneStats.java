package io.github.conclavehq.conclave;

/** The numbers of a lane's jobs. Those without a lane have an empty name. */
public record LaneStats(String name, long ready, long claimed, boolean paused) {}
