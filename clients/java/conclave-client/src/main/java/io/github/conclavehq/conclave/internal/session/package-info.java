/** Sessions and their grants: acquisition, renewal, deadlines, loss, and the code that runs under a grant. */
@NullMarked
package io.github.conclavehq.conclave.internal.session;

import org.jspecify.annotations.NullMarked;
