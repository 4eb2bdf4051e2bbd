package snapshot

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/cmd/conclave/internal/runner"
	conclave "github.com/conclavehq/conclave/sdk"
)

// saveEvery saves into new files in a directory until ctx is done, or once if there is no period.
// A periodic snapshot that fails is reported, and the next one is made in time.
func saveEvery(ctx context.Context, a *cli.App, client *conclave.Client, s *saving, dir string) error {
	if info, err := os.Stat(dir); err != nil || !info.IsDir() {
		if s.every == 0 {
			return cli.UsageErrorf("%s is not a directory: with --keep, the argument must be an existing directory", dir)
		}
		return fmt.Errorf("%s is not a directory: with --every, the argument must be an existing directory", dir)
	}
	if s.every == 0 {
		return saveNext(ctx, a, client, s, dir)
	}
	tick := time.NewTicker(s.every)
	defer tick.Stop()
	for {
		err := saveNext(ctx, a, client, s, dir)
		if _, permanent := errors.AsType[scopeError](err); permanent {
			return err
		}
		if err != nil && ctx.Err() == nil {
			fmt.Fprintf(a.Stderr(), "conclave: %v; the next attempt is in %s\n", err, output.FormatDuration(s.every))
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// saveNext adds a file to a series and prunes it. The series is determined each time, because
// another cluster can take the place of the first.
func saveNext(ctx context.Context, a *cli.App, client *conclave.Client, s *saving, dir string) error {
	series, err := seriesOf(ctx, a, client, s)
	if err != nil {
		return err
	}
	if s.keep > 0 { // before the save, which may need the space
		if err := series.removeAbandoned(dir, time.Now()); err != nil {
			a.Warnf("cannot delete the partial files of earlier saves: %v", err)
		}
	}
	name := series.newName(time.Now())
	if len(s.recipients) > 0 {
		name += ".age"
	}
	if s.keep > 0 {
		earlier, err := series.others(dir, name)
		if err != nil {
			return err
		}
		s.reserve.expendable = earlier[:max(0, len(earlier)-1)] // the save may fail
	}
	saved, err := save(ctx, a, client, s, filepath.Join(dir, name))
	if _, missing := os.Stat(filepath.Join(dir, name)); missing != nil && err != nil {
		return err
	} else if err != nil { // only the command has failed, which must not fill the disk
		return errors.Join(err, series.prune(dir, name, s.keep))
	}
	return errors.Join(a.Print(saved), series.prune(dir, name, s.keep))
}

// series is the prefix of the names of periodic snapshots that can replace each other.
type series string

// seriesOf returns the series of a command's snapshots.
func seriesOf(ctx context.Context, a *cli.App, client *conclave.Client, s *saving) (series, error) {
	ctx, cancel := a.WithTimeout(ctx)
	defer cancel()
	cluster, _, err := client.Members(ctx)
	if err != nil {
		return "", err
	}
	namespaces, err := client.Namespaces(ctx)
	if err != nil {
		return "", err
	}
	label, namespace := "all", "default"
	if !s.all {
		namespace, _, _ = strings.Cut(client.Namespace(), "@") // a wrapper passes the address
		label = namespace + "-" + s.format
	}
	identity := []any{cluster, s.all, namespace, s.format, s.from, s.every}
	// Identically configured clusters share an ID, but their creation times differ.
	if i := slices.IndexFunc(namespaces, func(ns conclave.NamespaceInfo) bool { return ns.Name == namespace }); i >= 0 {
		identity = append(identity, namespaces[i].ID, namespaces[i].Created.UnixMilli())
	}
	if s.format != formatAll { // the content of these formats depends on the user's permissions
		who, err := client.Auth(ctx)
		if err != nil {
			return "", err
		}
		identity = append(identity, who.User)
	}
	for _, recipient := range slices.Compact(slices.Sorted(slices.Values(s.encryptTo))) {
		identity = append(identity, recipient) // a file is no substitute for one that another key opens
	}
	sum := sha256.Sum256(fmt.Appendln(nil, identity...))
	if s.every > 0 {
		label += "-" + output.FormatDuration(s.every)
	}
	return series(fmt.Sprintf("conclave-%s-%x-", label, sum[:6])), nil
}

// seriesSuffix matches what newName and saveNext append.
var seriesSuffix = regexp.MustCompile(`^\d{8}T\d{6}Z-[a-z2-7]{8}\.snapshot(\.age)?$`)

// newName returns a name that sorts by time. Its random part keeps two writers apart.
func (s series) newName(now time.Time) string {
	return string(s) + now.UTC().Format("20060102T150405Z") + "-" + strings.ToLower(rand.Text()[:8]) + ".snapshot"
}

// prune deletes the oldest files of the series until keep are left, if there is a limit. The
// latest one stays whatever its name says, because the clock may have been set back.
func (s series) prune(dir, latest string, keep int) error {
	if keep == 0 {
		return nil
	}
	earlier, err := s.others(dir, latest)
	for _, old := range earlier[:max(0, len(earlier)-(keep-1))] {
		if failed := os.Remove(old); !errors.Is(failed, os.ErrNotExist) {
			err = errors.Join(err, failed)
		}
	}
	return err
}

// others returns the paths of the series' complete files except latest, oldest first.
func (s series) others(dir, latest string) (paths []string, err error) {
	entries, err := os.ReadDir(dir) // sorted by name
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		suffix, ours := strings.CutPrefix(e.Name(), string(s))
		ours = ours && filepath.Ext(suffix) == filepath.Ext(latest) // not a copy that the user has encrypted or decrypted
		if ours && seriesSuffix.MatchString(suffix) && e.Type().IsRegular() && e.Name() != latest {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	return paths, nil
}

// abandonedAfter is how long a partial file must be unchanged before its save counts as dead.
const abandonedAfter = 24 * time.Hour

// partialSuffix matches what writeAtomically and saveForEtcd append to the name of a partial file.
var partialSuffix = regexp.MustCompile(`\.part-\d+(\.db)?$`)

// removeAbandoned deletes the partial files that killed saves have left in the series.
func (s series) removeAbandoned(dir string, now time.Time) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		suffix, ours := strings.CutPrefix(e.Name(), string(s))
		complete := partialSuffix.ReplaceAllString(suffix, "")
		if !ours || complete == suffix || !seriesSuffix.MatchString(complete) || !e.Type().IsRegular() {
			continue
		}
		info, failed := e.Info()
		if failed == nil && now.Sub(info.ModTime()) > abandonedAfter {
			failed = os.Remove(filepath.Join(dir, e.Name()))
		}
		if !errors.Is(failed, os.ErrNotExist) {
			err = errors.Join(err, failed)
		}
	}
	return err
}

// runCommand runs the user's command for a finished file, if there is one. It must not hold up the next snapshots.
func (s *saving) runCommand(ctx context.Context, a *cli.App, path string) error {
	if len(s.command) == 0 {
		return nil
	}
	if limit := max(s.every, time.Minute); s.every > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, limit, fmt.Errorf("it was still running after %s", output.FormatDuration(limit)))
		defer cancel()
	}
	var args []string
	for _, arg := range s.command {
		args = append(args, strings.ReplaceAll(arg, "{}", path))
	}
	if err := runner.RunOnce(ctx, args, a.Stderr()); err != nil { // standard output has the results
		return cli.Exit(cli.ExitCommandFailed, fmt.Sprintf("%s is saved, but does not count as a backup, because %s has failed: %v", path, args[0], err))
	}
	return nil
}
