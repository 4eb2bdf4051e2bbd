package runner

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
)

// exitNotExecutable is the exit code of env and of shells for a file that cannot be executed.
const exitNotExecutable = 126

// MissingInterpreter returns an error if code comes from env failing to start the interpreter in a
// script's #! line. In that case the script has not run.
func MissingInterpreter(command string, code int) error {
	if code != cli.ExitCannotStart && code != exitNotExecutable {
		return nil
	}
	interpreter := envInterpreter(firstLine(command))
	if interpreter == "" {
		return nil
	}
	if _, err := exec.LookPath(interpreter); err == nil {
		return nil
	}
	return cli.Exit(cli.ExitCannotStart, fmt.Sprintf("cannot start the command: %s: interpreter %q not found", command, interpreter))
}

// firstLine returns the first line of a command's file, or nothing if it cannot be read.
func firstLine(command string) string {
	path, err := exec.LookPath(command)
	if err != nil {
		return ""
	}
	file, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer file.Close()
	line, err := bufio.NewReader(file).ReadSlice('\n')
	if err != nil {
		return ""
	}
	return strings.TrimSuffix(string(line), "\n")
}

// envInterpreter returns the program in a line such as "#!/usr/bin/env python3". It returns
// nothing for any other line, or if env's arguments could change the search path.
func envInterpreter(line string) string {
	line, script := strings.CutPrefix(strings.ReplaceAll(line, "\t", " "), "#!")
	program, argument, _ := strings.Cut(strings.Trim(line, " "), " ")
	if !script || filepath.Base(program) != "env" {
		return ""
	}
	argument, split := strings.CutPrefix(strings.Trim(argument, " "), "-S")
	if split || runtime.GOOS != "linux" { // Linux passes the rest of the line as one argument
		argument, _, _ = strings.Cut(strings.Trim(argument, " "), " ")
	}
	if strings.HasPrefix(argument, "-") || strings.ContainsAny(argument, `=$"'\`) {
		return ""
	}
	return argument
}
