package discovery

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
)

// maxAnswer bounds an answer.
const maxAnswer = 1 << 20

// ByURL finds the nodes at a directory of etcd's v2 API.
func ByURL(ctx context.Context, client *http.Client, url string, self Node) (string, error) {
	return register(ctx, directory{client, strings.TrimRight(url, "/")}, self)
}

// send returns the status of an answer. A refusal is final.
func send(client *http.Client, r *http.Request, answer any) (int, error) {
	res, err := client.Do(r)
	if err != nil {
		return 0, err
	}
	defer func() { _ = res.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(res.Body, maxAnswer))
	switch {
	case err != nil:
		return 0, err
	case res.StatusCode >= 500 || res.StatusCode == http.StatusTooManyRequests:
		return res.StatusCode, fmt.Errorf("%s returned %s", r.URL.Host, res.Status)
	case res.StatusCode >= 400:
		return res.StatusCode, errFinal{fmt.Errorf("%s returned %s: %s", r.URL.Host, res.Status, bytes.TrimSpace(body))}
	}
	return res.StatusCode, json.Unmarshal(body, answer)
}

// directory is a registry in a directory of etcd's v2 API.
type directory struct {
	client *http.Client
	url    string
}

type directoryNode struct {
	Node struct {
		Value string `json:"value"`
		Nodes []struct {
			Key          string `json:"key"`
			Value        string `json:"value"`
			CreatedIndex int64  `json:"createdIndex"`
			Dir          bool   `json:"dir"`
		} `json:"nodes"`
	} `json:"node"`
}

func (d directory) do(ctx context.Context, method, path string, form url.Values) (int, directoryNode, error) {
	var found directoryNode
	r, err := http.NewRequestWithContext(ctx, method, d.url+path, strings.NewReader(form.Encode()))
	if err != nil {
		return 0, found, errFinal{err}
	}
	if form != nil {
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	status, err := send(d.client, r, &found)
	return status, found, err
}

func (d directory) size(ctx context.Context) (string, error) {
	status, found, err := d.do(ctx, http.MethodGet, "/_config/size", nil)
	if status == http.StatusNotFound {
		return "", errFinal{errors.New("unknown discovery token: write the number of nodes to " + d.url + "/_config/size first")}
	}
	return found.Node.Value, err
}

func (d directory) register(ctx context.Context, id, entry string) error {
	status, _, err := d.do(ctx, http.MethodPut, "/"+id+"?prevExist=false", url.Values{"value": {entry}})
	if status == http.StatusPreconditionFailed { // it is there
		return nil
	}
	return err
}

func (d directory) members(ctx context.Context) (all []member, err error) {
	_, found, err := d.do(ctx, http.MethodGet, "", nil)
	for _, n := range found.Node.Nodes {
		if _, _, entry := strings.Cut(n.Value, "="); entry && !n.Dir {
			all = append(all, member{n.Value, n.CreatedIndex, n.Key})
		}
	}
	return all, err
}
