package discovery

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"strconv"
	"strings"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// Join adds a member to the list at a discovery URL, waits until the list is complete, and
// returns it in the form of --initial-cluster. Self is the member's own part of that. The
// client brings its proxy and certificates.
func Join(ctx context.Context, client *http.Client, list, self string, log *logrus.Entry) (string, error) {
	u, err := url.Parse(list)
	if err != nil || u.Host == "" {
		return "", fmt.Errorf("invalid discovery URL %q: expected https://host/token", list)
	}
	all, err := join(ctx, &v2{client, strings.TrimSuffix(list, "/")}, self, log.WithField("discovery", list))
	if err != nil {
		return "", fmt.Errorf("cannot discover the members at %s: %w", list, err)
	}
	return all, nil
}

// v2 is a directory behind etcd's v2 API, or a service that leads there.
type v2 struct {
	client *http.Client
	url    string
}

type node struct {
	Key          string
	Value        string
	CreatedIndex int64
	Nodes        []node
}

type answer struct {
	Node      node
	ErrorCode int
	Message   string
	Cause     string
	index     int64
}

// The error codes that mean something here.
const (
	keyNotFound  = 100
	nodeExist    = 105
	indexCleared = 401
)

func (v *v2) do(ctx context.Context, method, below string, form url.Values) (*answer, error) {
	r, err := http.NewRequestWithContext(ctx, method, v.url+below, strings.NewReader(form.Encode()))
	if err != nil {
		return nil, fatal{err}
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	response, err := v.client.Do(r)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, 1<<20))
	if err != nil {
		return nil, err
	}
	if response.StatusCode >= 500 {
		return nil, errors.New(response.Status)
	}
	a := &answer{}
	if len(body) == 0 {
		return a, nil // somebody between closed a long wait
	}
	if err := json.Unmarshal(body, a); err != nil {
		return nil, fatal{fmt.Errorf("%s is not a discovery URL: %w", v.url, err)}
	}
	a.index, _ = strconv.ParseInt(response.Header.Get("X-Etcd-Index"), 10, 64)
	return a, nil
}

func (a *answer) err() error {
	if a.ErrorCode == 0 {
		return nil
	}
	return fatal{fmt.Errorf("%s (%s)", a.Message, a.Cause)}
}

func (v *v2) size(ctx context.Context) (string, error) {
	a, err := v.do(ctx, http.MethodGet, "/_config/size", nil)
	if err != nil {
		return "", err
	}
	if a.ErrorCode == keyNotFound {
		return "", fatal{ErrNoSize}
	}
	return a.Node.Value, a.err()
}

func (v *v2) members(ctx context.Context) ([]entry, int64, error) {
	a, err := v.do(ctx, http.MethodGet, "", nil)
	if err != nil {
		return nil, 0, err
	}
	found := lists.Map(a.Node.Nodes, func(n node) entry { return entry{path.Base(n.Key), n.Value, n.CreatedIndex} })
	return found, a.index, a.err()
}

func (v *v2) register(ctx context.Context, id, value string) error {
	a, err := v.do(ctx, http.MethodPut, "/"+id+"?prevExist=false", url.Values{"value": {value}})
	if err != nil || a.ErrorCode == nodeExist {
		return err
	}
	return a.err()
}

func (v *v2) wait(ctx context.Context, index int64) error {
	a, err := v.do(ctx, http.MethodGet, "?wait=true&recursive=true&waitIndex="+strconv.FormatInt(index+1, 10), nil)
	if err != nil || a.ErrorCode == indexCleared {
		return err
	}
	return a.err()
}
