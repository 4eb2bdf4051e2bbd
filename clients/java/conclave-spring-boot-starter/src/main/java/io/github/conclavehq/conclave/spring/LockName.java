package io.github.conclavehq.conclave.spring;

import java.lang.reflect.Method;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.springframework.context.expression.MethodBasedEvaluationContext;
import org.springframework.core.DefaultParameterNameDiscoverer;
import org.springframework.core.ParameterNameDiscoverer;
import org.springframework.expression.EvaluationContext;
import org.springframework.expression.Expression;
import org.springframework.expression.ParserContext;
import org.springframework.expression.common.CompositeStringExpression;
import org.springframework.expression.spel.SpelNode;
import org.springframework.expression.spel.ast.OpPlus;
import org.springframework.expression.spel.ast.VariableReference;
import org.springframework.expression.spel.standard.SpelExpression;
import org.springframework.expression.spel.standard.SpelExpressionParser;
import org.springframework.util.ClassUtils;

/** The name of a lock, as a template over a method's parameters. */
final class LockName {
    private static final ParameterNameDiscoverer PARAMETERS = new DefaultParameterNameDiscoverer();

    private final String template;
    private final Method method;
    private final List<Expression> parts;

    LockName(String template, Method method) {
        this.template = template;
        this.method = method;
        if (template.isBlank()) {
            throw invalid("is empty");
        }
        Expression whole = new SpelExpressionParser().parseExpression(template, ParserContext.TEMPLATE_EXPRESSION);
        parts = whole instanceof CompositeStringExpression composite
                ? List.of(composite.getExpressions())
                : List.of(whole);
        for (Expression part : parts) {
            if (part instanceof SpelExpression expression) {
                checkVariables(expression.getAST());
            } else if (part.getExpressionString().matches("(?s).*#\\p{L}.*")) {
                throw invalid("has a # outside an expression; write a parameter as #{#name}");
            }
        }
    }

    /** An unknown variable would be null. */
    private void checkVariables(SpelNode node) {
        if (node instanceof OpPlus) {
            throw invalid("has a +, which accepts null and any object; write each part as its own #{#name}");
        }
        String[] names = PARAMETERS.getParameterNames(method);
        String variable = node instanceof VariableReference ? node.toStringAST().substring(1) : null;
        if (variable != null
                && !variable.matches("[ap]\\d+|this")
                && (names == null || !List.of(names).contains(variable))) {
            throw invalid("has #" + variable + ", which is no parameter; correct it, or compile with -parameters");
        }
        for (int i = 0; i < node.getChildCount(); i++) {
            checkVariables(node.getChild(i));
        }
    }

    /** Fails for an arbitrary object, because its {@code toString} may differ between processes or calls. */
    String of(@Nullable Object[] arguments) {
        EvaluationContext context = new MethodBasedEvaluationContext(null, method, arguments, PARAMETERS);
        StringBuilder name = new StringBuilder();
        for (Expression part : parts) {
            Object value = part.getValue(context);
            if (value == null || !ClassUtils.isSimpleValueType(value.getClass())) {
                String what = value == null ? "null" : "an object; use a property, or toString() if that is stable";
                throw invalid("has " + part.getExpressionString() + ", which is " + what);
            }
            name.append(value instanceof Enum<?> constant ? constant.name() : value);
        }
        return name.toString();
    }

    private IllegalArgumentException invalid(String why) {
        return new IllegalArgumentException("the lock name \"" + template + "\" of "
                + method.getDeclaringClass().getName() + "." + method.getName() + " " + why);
    }
}
