package workload

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
)

// Matrix is a table of recipes by clients. The first client is the one that the others are compared with.
type Matrix struct {
	Recipes, Clients []string
}

// Time is the figure for the time of one operation of a client.
func (*Matrix) Time(recipe, client string) Figure { return extra(recipe+"/"+client, "time", "µs") }

// ServerCPU is the figure for the server's CPU time in that operation.
func (*Matrix) ServerCPU(recipe, client string) Figure {
	return extra(recipe+"/"+client+"/server", "server CPU time", "µs")
}

// recipePrograms are the commands of the clients other than Go's. Each reads lines "RECIPE NAME CALLERS TIMES". For
// each line, its callers repeat the operation as goRecipes does, and then it prints "done".
var recipePrograms = map[string][]string{
	"Python":     {"/usr/bin/python3", "-B", "contenders/recipes.py", "threads"},
	"asyncio":    {"/usr/bin/python3", "-B", "contenders/recipes.py", "asyncio"},
	"TypeScript": {"node", "contenders/recipes.js"},
	"Java":       {"java", "-cp", javaPath, "Recipes"},
}

// round is one measurement of a recipe. Each caller appends its number to the name.
type round struct {
	recipe, name   string
	callers, times int
}

// languages times each recipe through each client, beside the Go SDK.
func languages() (all []Workload) {
	m := &Matrix{
		Recipes: []string{
			"put", "get", "watch", "view", "lock", "locks", "inspect", "election", "barrier", "partitions",
			"enqueue", "work", "jobs", "register", "counter", "counter-wait", "rate",
		},
		Clients: []string{"Go", "Python", "asyncio", "TypeScript", "Java"},
	}
	for _, callers := range []int{1, 200} {
		all = append(all, Workload{
			Name: fmt.Sprint("languages-", callers), Title: fmt.Sprint("Callers: ", callers), Nodes: 1, Alone: true,
			Matrix: m, Figures: []Figure{m.Time("put", "Go")},
			Run: func(ctx context.Context, b *Bench) error { return runLanguages(ctx, b, m, callers) },
		})
	}
	return all
}

func runLanguages(ctx context.Context, b *Bench, m *Matrix, callers int) error {
	ctx, stop := context.WithCancel(ctx)
	sdk, err := dialRecipes(ctx, b.Cluster.Endpoints())
	if err != nil {
		stop()
		return err
	}
	defer sdk.client.Close()
	run := map[string]func(round) error{"Go": func(r round) error { return sdk.run(ctx, r) }}
	var started []*exec.Cmd
	defer func() {
		stop()
		for _, cmd := range started {
			_ = cmd.Wait() // it reports the signal
		}
	}()
	for client, command := range recipePrograms {
		cmd := exec.CommandContext(ctx, command[0], command[1:]...)
		if run[client], err = startRecipes(cmd, b.Cluster.Endpoints()[0]); err != nil {
			return err
		}
		started = append(started, cmd)
		// Wait until it has started, or that would take the CPU from the first measurement.
		if err := run[client](round{recipe: "put", name: "start-", callers: 1, times: 1}); err != nil {
			return fmt.Errorf("%s: %w", client, err)
		}
	}
	for _, recipe := range m.Recipes {
		for _, client := range m.Clients {
			if err := timeRecipe(ctx, b, sdk.client, client, run[client], round{recipe: recipe, callers: callers}); err != nil {
				return fmt.Errorf("%s in %s: %w", recipe, client, err)
			}
		}
	}
	return nil
}

// startRecipes starts one of recipePrograms, and returns the function that runs a round in it.
func startRecipes(cmd *exec.Cmd, endpoint string) (func(round) error, error) {
	cmd.Env, cmd.Stderr = append(os.Environ(), "PYTHONPATH=../clients/python/src", "CONCLAVE_ENDPOINTS="+endpoint), os.Stderr
	input, err1 := cmd.StdinPipe()
	output, err2 := cmd.StdoutPipe()
	if err := errors.Join(err1, err2); err != nil {
		return nil, err
	}
	lines := bufio.NewReader(output)
	return func(r round) error {
		if _, err := fmt.Fprintln(input, r.recipe, r.name, r.callers, r.times); err != nil {
			return err
		}
		if _, err := lines.ReadString('\n'); err != nil {
			return fmt.Errorf("the program has stopped: %w", err)
		}
		return nil
	}, cmd.Start()
}

// timeRecipe doubles the operations until a round takes a twelfth of the window. The earlier rounds are the warm-up.
func timeRecipe(ctx context.Context, b *Bench, c *conclave.Client, client string, run func(round) error, r round) error {
	for r.times = 1; ; r.times *= 2 {
		r.name = fmt.Sprint(r.recipe, "-", client, "-", r.times, "-")
		operations := r.callers * r.times
		if r.recipe == "work" {
			if err := addBacklog(ctx, c, r.name, operations); err != nil {
				return err
			}
		}
		before, err1 := b.Cluster.CPU()
		began := time.Now()
		err2 := run(r)
		took := time.Since(began)
		after, err3 := b.Cluster.CPU()
		if err := errors.Join(err1, err2, err3); err != nil {
			return err
		}
		if took >= b.Duration/12 && r.times >= 4 {
			b.Extra[r.recipe+"/"+client] = took.Seconds() * 1e6 / float64(operations)
			b.Extra[r.recipe+"/"+client+"/server"] = (after - before).Seconds() * 1e6 / float64(operations)
			return nil
		}
	}
}

func addBacklog(ctx context.Context, c *conclave.Client, queue string, jobs int) error {
	const batch = 100
	for ; jobs > 0; jobs -= batch {
		ops := make([]conclave.Op, min(jobs, batch))
		for i := range ops {
			ops[i] = conclave.OpEnqueue(queue, []byte(valueOf(valueSize)))
		}
		if _, err := c.Txn().Then(ops...).Commit(ctx); err != nil {
			return err
		}
	}
	return nil
}
