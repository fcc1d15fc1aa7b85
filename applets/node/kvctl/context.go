package kvctl

import (
	"context"
	"fmt"
	"os"
	"slices"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/cluster/contexts"
	"github.com/corebox-os/corebox/pkg/kv/exitcode"
	"github.com/corebox-os/corebox/pkg/kv/remote"
)

// selectContext returns the zero value if options or variables describe the connection, as they do
// for etcdctl. Under that name, only --context selects a context.
func (t *tool) selectContext(flags *ucli.Context) (contexts.Context, error) {
	own := []string{"discovery-srv", "cert", "key", "cacert", "user", "auth-jwt-token", "insecure-skip-tls-verify"}
	given := slices.IndexFunc(own, flags.IsSet)
	name := flags.String("context")
	switch {
	case flags.IsSet("context") && name == "":
		return contexts.Context{}, exitcode.Errorf(exitcode.BadArgs, "empty string is passed to --context option")
	case name == contexts.Default:
		return contexts.Context{}, nil
	case name != "" && given >= 0:
		return contexts.Context{}, exitcode.Errorf(exitcode.BadArgs, "--context cannot be combined with --%s or its variable", own[given])
	case name == "" && (given >= 0 || flags.IsSet("endpoints") || t.Name != "kvctl"):
		return contexts.Context{}, nil
	}
	return contexts.Select(name, "")
}

// useContext points the options at the selected context, if there is one. It connects once.
func (t *tool) useContext(o *remote.Options, flags *ucli.Context) error {
	if t.relayed == nil {
		selected, err := t.selectContext(flags)
		if err != nil || selected.Name == "" {
			return err
		}
		readers := []string{"get", "ls", "tree", "export", "watch", "list", "status", "health", "hashkv", "timetolive", "top", "save"}
		if !slices.Contains(readers, flags.Command.Name) {
			_, _ = fmt.Fprintf(t.Err, "cluster: %s\n", selected) // there is nowhere else to say it
		}
		t.relayed, err = selected.Connect(flags.Context, func(text string) { _, _ = fmt.Fprintf(t.Err, "%s: warning: %s\n", t.Name, text) })
		if err != nil {
			return exitcode.With(exitcode.BadConnection, err)
		}
		// A program that `kvctl lock` runs stays with this cluster, even if the current context changes.
		if err := os.Setenv(contexts.NameVariable, selected.Name); err != nil {
			return err
		}
	}
	access := t.relayed.Access
	if !flags.IsSet("endpoints") {
		o.Endpoints = access.Endpoints
	}
	o.Route = &remote.Route{TLS: access.TLS(), DialContext: access.DialContext}
	return nil
}

// untilRevoked ends an action when the context's credentials are revoked.
func (t *tool) untilRevoked(ctx context.Context, r *request, do action) error {
	if t.relayed == nil {
		return do(ctx, r)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	t.relayed.OnRevoked(cancel)
	defer context.AfterFunc(ctx, func() { _ = r.store.Close() })() // the release of a lock outlasts ctx
	err := do(ctx, r)
	if cause := context.Cause(ctx); contexts.IsRevoked(cause) {
		return exitcode.With(exitcode.BadConnection, cause)
	}
	return err
}

func (t *tool) disconnect() {
	if t.relayed != nil {
		t.relayed.Close()
	}
}
