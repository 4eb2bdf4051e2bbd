package manual

import (
	"fmt"
	"strings"
)

const javaProgram = `%s
class %s {
static final io.github.conclavehq.conclave.Conclave client = io.github.conclavehq.conclave.Conclave.connect();
static void work(Object... values) { System.out.println("work"); }
public static void main(String[] args) throws Exception {
try (client) {
%s
%s}}}
`

// JavaProgram returns a class that runs some statements, and then an example with its imports.
// They can use a client, and a method named work.
func JavaProgram(class, before, example string) string {
	var imports, statements strings.Builder
	for line := range strings.Lines(example) {
		if strings.HasPrefix(line, "import ") {
			imports.WriteString(line)
		} else {
			statements.WriteString(line)
		}
	}
	return fmt.Sprintf(javaProgram, &imports, class, before, &statements)
}
