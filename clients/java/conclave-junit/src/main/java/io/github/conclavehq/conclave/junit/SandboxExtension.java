package io.github.conclavehq.conclave.junit;

import io.github.conclavehq.conclave.Conclave;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolutionException;
import org.junit.jupiter.api.extension.ParameterResolver;

/** Creates a test's sandbox when it is first needed, and closes it after the test. */
final class SandboxExtension implements ParameterResolver, BeforeAllCallback, AfterEachCallback, AfterAllCallback {
    private static ExtensionContext.Store store(ExtensionContext context) {
        return context.getStore(ExtensionContext.Namespace.create(SandboxExtension.class, context.getUniqueId()));
    }

    @Override
    public void beforeAll(ExtensionContext context) {
        Confinement.countClasses(1);
        store(context).put(Confinement.class, true);
    }

    @Override
    public void afterAll(ExtensionContext context) {
        if (store(context).remove(Confinement.class) != null) { // else an earlier extension has failed
            Confinement.countClasses(-1);
        }
    }

    @Override
    public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
        Class<?> type = parameter.getParameter().getType();
        return type == Sandbox.class || type == Conclave.class;
    }

    @Override
    public Object resolveParameter(ParameterContext parameter, ExtensionContext context) {
        if (context.getTestMethod().isEmpty()) {
            throw new ParameterResolutionException("a sandbox belongs to one test; get it in the test or in a"
                    + " @BeforeEach method, or create your own with TestServer.shared().sandbox()");
        }
        Sandbox sandbox = store(context).get(Sandbox.class, Sandbox.class);
        if (sandbox == null) {
            sandbox = TestServer.shared().sandbox();
            store(context).put(Sandbox.class, sandbox);
        }
        return parameter.getParameter().getType() == Sandbox.class ? sandbox : sandbox.client();
    }

    @Override
    public void afterEach(ExtensionContext context) {
        Sandbox sandbox = store(context).remove(Sandbox.class, Sandbox.class);
        if (sandbox != null) {
            sandbox.close();
        }
    }
}
