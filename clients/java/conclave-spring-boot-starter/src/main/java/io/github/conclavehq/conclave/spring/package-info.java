/** Locks, leaders, jobs and discovery for Spring Boot. */
@NullMarked
package io.github.conclavehq.conclave.spring;

import org.jspecify.annotations.NullMarked;
