package system

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"

	"golang.org/x/sync/errgroup"
)

// Profile saves CPU profiles of all nodes in dir, each of two seconds, until stop is called. The layout must
// have Debug.
func (c *Cluster) Profile(ctx context.Context, dir, name string) (stop func() error) {
	ctx, cancel := context.WithCancel(ctx)
	var group errgroup.Group
	for _, n := range c.nodes {
		group.Go(func() error {
			for {
				if err := saveProfile(ctx, n.debugURL, dir, name+"-"+n.Name); ctx.Err() != nil {
					return nil
				} else if err != nil {
					return fmt.Errorf("cannot profile %s: %w", n.Name, err)
				}
			}
		})
	}
	return func() error {
		cancel()
		return group.Wait()
	}
}

func saveProfile(ctx context.Context, url, dir, name string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url+"/debug/pprof/profile?seconds=2", nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	profile, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		return errors.Join(err, errors.New(response.Status))
	}
	file, err := os.CreateTemp(dir, name+"-*.prof")
	if err != nil {
		return err
	}
	_, err = file.Write(profile)
	return errors.Join(err, file.Close())
}
