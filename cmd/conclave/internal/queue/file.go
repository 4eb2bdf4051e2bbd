package queue

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/jobfile"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	conclave "github.com/conclavehq/conclave/sdk"
)

// Limits of a batch of jobs from a file. Each batch is one commit.
const (
	batchJobs  = 100
	batchBytes = 2 << 20
	pipeBytes  = 64 << 10 // the capacity of a pipe
)

// putFile adds the jobs of a file. It checks a regular file completely before it adds any.
func putFile(ctx context.Context, a *cli.App, queue string, flags fileFlags, options []conclave.EnqueueOption) error {
	in := a.Stdin()
	if flags.path != "-" {
		file, err := openJobFile(ctx, flags.path)
		if err != nil {
			return err
		}
		defer file.Close()
		in = file
	}
	load := &fileLoad{app: a, queue: queue, file: flags, options: options, show: a.NewProgress()}
	defer load.show.End()
	content, err := regularContent(in)
	if err != nil {
		return cli.UsageErrorf("--file: %w", err)
	}
	if content != nil {
		if err := load.check(ctx, content); err != nil {
			return load.failure(ctx, err)
		}
		in, load.size = content, content.Size()
	} else {
		// A pipe's writer may pause: the jobs that have arrived are added before the next read.
		load.in.before = func() error { return load.flush(ctx) }
	}
	load.in.Reader = cli.Interruptible(ctx, in)
	if err := load.run(ctx); err != nil {
		return load.failure(ctx, err)
	}
	load.show.End()
	data := map[string]any{"queue": queue, "jobs": load.added, "last_job_id": load.last}
	if load.columns != nil {
		data["columns"] = load.columns
		a.Notef("%s: took %q as the column names", flags.path, load.columns)
	}
	return a.PrintOne(data, "added "+output.Count(int64(load.added), "job"),
		[]string{"QUEUE", "JOBS", "LAST JOB"}, queue, fmt.Sprint(load.added), load.last.String())
}

func openJobFile(ctx context.Context, path string) (*os.File, error) {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return nil, cli.UsageErrorf("--file: %s is a directory", path)
	}
	file, err := cli.UntilDone(ctx, func() (*os.File, error) { return os.Open(path) }) // a named pipe waits for its writer
	if err != nil && ctx.Err() == nil {
		err = cli.UsageErrorf("--file: %w", err)
	}
	return file, err
}

// regularContent consumes the rest of a regular file, and returns it for reading any number of
// times. It returns nil for anything else.
func regularContent(in io.Reader) (*io.SectionReader, error) {
	file, ok := in.(*os.File)
	if !ok {
		return nil, nil
	}
	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() || info.Size() == 0 { // files in /proc have no size
		return nil, err
	}
	start, err := file.Seek(0, io.SeekCurrent)
	if err != nil {
		return nil, err
	}
	end, err := file.Seek(0, io.SeekEnd)
	return io.NewSectionReader(file, start, end-start), err
}

// fileLoad adds the jobs of a file in batches, and tracks its progress.
type fileLoad struct {
	app     *cli.App
	queue   string
	file    fileFlags
	options []conclave.EnqueueOption
	show    *output.Progress
	in      countedReader
	size    int64    // 0 if unknown
	columns []string // of a table

	batch      []conclave.Op
	batchBytes int
	batchLines lineRange
	unsent     error // why the batch was not added

	added      int
	addedLines lineRange
	last       conclave.JobID
}

// lineRange has the lines in which the first and the last of some jobs start.
type lineRange struct{ first, last int }

func (r lineRange) String() string {
	if r.first == r.last {
		return fmt.Sprintf("line %d", r.first)
	}
	return fmt.Sprintf("lines %d to %d", r.first, r.last)
}

// check validates a whole file and determines its layout.
func (l *fileLoad) check(ctx context.Context, content *io.SectionReader) error {
	report, err := jobfile.Check(l.file.path, l.file.layout, func() io.Reader {
		return bufio.NewReaderSize(cli.Interruptible(ctx, io.NewSectionReader(content, 0, content.Size())), pipeBytes)
	})
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		return cli.UsageErrorf("%s: %w", l.file.path, err)
	}
	if report.ShortLine != 0 {
		l.app.Notef("%s: line %d is the first row with fewer columns than the header; the missing fields are omitted", l.file.path, report.ShortLine)
	}
	l.file.layout = report.Layout
	return nil
}

// run adds the jobs up to the end or the first invalid one.
func (l *fileLoad) run(ctx context.Context) error {
	read := 0
	for job, err := range jobfile.Jobs(l.file.path, l.file.layout, bufio.NewReaderSize(&l.in, pipeBytes)) {
		if err := cmp.Or(l.unsent, ctx.Err()); err != nil {
			return err
		}
		if err != nil {
			return cmp.Or(l.flush(ctx), cli.UsageErrorf("%s: %w", l.file.path, err))
		}
		if job.Columns != nil {
			l.columns = job.Columns
		}
		if read++; read <= l.file.skip {
			continue
		}
		if len(l.batch) == batchJobs || l.batchBytes+len(job.Body) > batchBytes {
			if err := l.flush(ctx); err != nil {
				return err
			}
		}
		l.batch = append(l.batch, conclave.OpEnqueue(l.queue, job.Body, l.options...))
		l.batchBytes += len(job.Body)
		l.batchLines = lineRange{cmp.Or(l.batchLines.first, job.Line), job.Line}
	}
	if l.file.skip > read {
		return cli.UsageErrorf("--skip %d: %s has only %d jobs", l.file.skip, l.file.path, read)
	}
	return l.flush(ctx)
}

// flush adds the batch. An interruption waits for it, so that its outcome is known.
func (l *fileLoad) flush(ctx context.Context) error {
	if len(l.batch) == 0 || l.unsent != nil {
		return l.unsent
	}
	l.unsent = l.app.Call(context.WithoutCancel(ctx), func(ctx context.Context, c *conclave.Client) error {
		done, err := c.Txn().Then(l.batch...).Commit(ctx)
		if err != nil {
			done, err = retryAsStep(ctx, c, err, l.batch...)
		}
		if err != nil {
			return err
		}
		l.last = done.Results[len(l.batch)-1].Job
		l.added += len(l.batch)
		l.addedLines = lineRange{cmp.Or(l.addedLines.first, l.batchLines.first), l.batchLines.last}
		l.batch, l.batchBytes, l.batchLines = nil, 0, lineRange{}
		l.show.Bytes("adding", l.in.read, max(l.size, l.in.read))
		return nil
	})
	return l.unsent
}

// failure adds to an error which jobs were added, and how to continue.
func (l *fileLoad) failure(ctx context.Context, err error) error {
	text, code := l.app.Explain(ctx, err)
	added, next := "no jobs were added", l.file.skip+l.added
	if l.added > 0 {
		added = fmt.Sprintf("added %s (%s)", output.Count(int64(l.added), "job"), l.addedLines)
		if code == cli.ExitUsage {
			code = cli.ExitFailed // the command line was fine
		}
	}
	switch {
	case outcomeUnknown(l.unsent):
		added += fmt.Sprintf(", and either all or none of the next %d (%s): check with %s queue stats %s, and continue with --skip %d or %d",
			len(l.batch), l.batchLines, l.app.CommandPrefix(), output.ShellQuote(l.queue), next+len(l.batch), next)
	case l.added > 0:
		added += fmt.Sprintf(": continue with --skip %d", next)
	}
	return cli.Exit(code, text+"; "+added)
}

// outcomeUnknown reports whether a batch that failed with err may have been committed.
func outcomeUnknown(err error) bool {
	said, ok := errors.AsType[*conclave.Error](err)
	silence := errors.Is(err, context.DeadlineExceeded) && (!ok || said.Reason == "") // a reason means that the outcome is known
	return silence || errors.Is(err, conclave.ErrOutcomeUnknown)
}

// countedReader counts what is read. It calls before, if there is one, before each read.
type countedReader struct {
	io.Reader
	before func() error
	read   int64
}

func (r *countedReader) Read(p []byte) (int, error) {
	if r.before != nil {
		if err := r.before(); err != nil {
			return 0, err
		}
	}
	n, err := r.Reader.Read(p)
	r.read += int64(n)
	return n, err
}
