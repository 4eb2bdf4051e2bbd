/** The SQL fence and the outbox, for PostgreSQL, MariaDB and MySQL. */
@NullMarked
package io.github.conclavehq.conclave.sql;

import org.jspecify.annotations.NullMarked;
