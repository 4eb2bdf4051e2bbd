package io.github.conclavehq.conclave.junit;

import java.lang.annotation.ElementType;
import java.lang.annotation.Inherited;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.junit.jupiter.api.extension.ExtendWith;

/**
 * Gives each test of a class a new namespace on {@link TestServer#shared}. A test and its {@code @BeforeEach} and
 * {@code @AfterEach} methods can have parameters of the types {@link Sandbox} and {@code Conclave}.
 */
@Target(ElementType.TYPE)
@Retention(RetentionPolicy.RUNTIME)
@Inherited
@ExtendWith(SandboxExtension.class)
public @interface ConclaveTest {}
