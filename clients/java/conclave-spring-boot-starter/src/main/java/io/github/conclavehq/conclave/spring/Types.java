package io.github.conclavehq.conclave.spring;

import java.util.Arrays;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** Recognizes the types of libraries that an application need not have. */
final class Types {
    private Types() {}

    /** Reports whether a type or one of its supertypes has one of some names. */
    static boolean isAny(@Nullable Class<?> type, Set<String> names) {
        return type != null
                && (names.contains(type.getName())
                        || isAny(type.getSuperclass(), names)
                        || Arrays.stream(type.getInterfaces()).anyMatch(each -> isAny(each, names)));
    }
}
