package contexts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/signal"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// DefaultTTL is how long the certificate of a context lasts between renewals.
const DefaultTTL = 30 * 24 * time.Hour

// A Request describes a new context.
type Request struct {
	Name      string
	Addresses []string
	Replace   bool // a context with that name

	// Prepare, if it is set, gets the context BEFORE any other command can use it. If it fails, nothing is stored.
	Prepare func(Context) error

	// Credentials is a directory to copy. Without it, a replica issues them over SSH, as follows.
	Credentials string
	User        string        // by default, the name of the local account
	Role        layout.Role   // by default, operator
	TTL         time.Duration // by default, DefaultTTL
}

// Add stores a context, once it has read from the cluster's store with it. It does not select it.
func (s Store) Add(ctx context.Context, r Request) (Context, error) {
	if err := CheckName(r.Name); err != nil {
		return Context{}, err
	}
	if _, err := os.Stat(s.dir(r.Name)); err == nil && !r.Replace {
		return Context{}, fmt.Errorf("the context %s exists; choose another name, or give --replace", r.Name)
	}
	if err := os.MkdirAll(s.dir(""), 0o700); err != nil {
		return Context{}, err
	}
	files, err := r.credentials(ctx)
	if err != nil {
		return Context{}, err
	}
	files[addressesFile] = strings.Join(r.Addresses, "\n") + "\n"
	draft := Context{Name: r.Name, Addresses: r.Addresses}
	draft.Dir, err = os.MkdirTemp(s.dir(""), ".new")
	if err != nil {
		return Context{}, err
	}
	defer func() { _ = os.RemoveAll(draft.Dir) }() // List ignores what remains
	for name, text := range files {
		if err := draft.write(name, text); err != nil {
			return Context{}, err
		}
	}
	if r.Credentials == "" { // those of a directory are direct already
		draft.OpenPorts(ctx, nil)
	}
	if err := draft.Try(ctx); err != nil {
		return Context{}, err
	}
	if r.Prepare != nil {
		if err := r.Prepare(draft); err != nil {
			return Context{}, err
		}
	}
	if err := s.commit(draft, r.Replace); err != nil {
		return Context{}, fmt.Errorf("cannot store the context %s: %w", r.Name, err)
	}
	return s.Get(r.Name)
}

// commit renames whole directories, so that a context never has the files of two clusters.
func (s Store) commit(draft Context, replace bool) error {
	replaced := draft.Dir + ".old"
	if replace {
		if err := os.Rename(s.dir(draft.Name), replaced); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if err := os.Rename(draft.Dir, s.dir(draft.Name)); err != nil {
		_ = os.Rename(replaced, s.dir(draft.Name)) // if there was one
		return err
	}
	if err := atomicfile.SyncDir(s.dir("")); err != nil {
		return err
	}
	return os.RemoveAll(replaced)
}

// credentials returns files by name. There is no env, which would redirect docker.
func (r Request) credentials(ctx context.Context) (map[string]string, error) {
	addresses, err := parseAddresses(r.Addresses)
	if err != nil {
		return nil, err
	}
	if r.Credentials != "" {
		return readCredentials(r.Credentials)
	}
	if !hasSSH(addresses) {
		return nil, errors.New("cannot get credentials: give an address such as ssh://core@HOST, or --credentials DIR")
	}
	host, _ := os.Hostname() // it is only shown
	b, err := askReplica(ctx, addresses, "", "issue", "--host="+host, "--user="+cmp.Or(r.User, accountName()),
		"--role="+string(cmp.Or(r.Role, layout.Operator)), "--ttl="+cmp.Or(r.TTL, DefaultTTL).String())
	if err != nil {
		return nil, fmt.Errorf("cannot get credentials, which needs sudo on a node with a replica: %w", err)
	}
	return map[string]string{"ca.pem": b.CAs, "cert.pem": b.Cert, "key.pem": b.Key, "endpoints": strings.Join(b.Endpoints, "\n") + "\n"}, nil
}

func hasSSH(addresses []address) bool {
	return slices.ContainsFunc(addresses, func(a address) bool { return a.isSSH })
}

func readCredentials(dir string) (map[string]string, error) {
	files := map[string]string{}
	for _, name := range []string{"ca.pem", "cert.pem", "key.pem", "endpoints"} {
		text, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return nil, fmt.Errorf("cannot read the credentials: %w; 'nodectl credentials' writes them", err)
		}
		files[name] = string(text)
	}
	return files, nil
}

// accountName returns the local user's name, reduced to what a certificate's name may have.
func accountName() string {
	var name string
	if account, err := user.Current(); err == nil {
		name = account.Username[strings.LastIndex(account.Username, `\`)+1:] // Windows has DOMAIN\NAME
	}
	words := strings.FieldsFunc(strings.ToLower(name), func(r rune) bool { return (r < 'a' || r > 'z') && (r < '0' || r > '9') })
	return cmp.Or(strings.Join(words, "-"), "admin")
}

// Try reads from the cluster's store. It needs no quorum.
func (c Context) Try(ctx context.Context) error {
	conn, err := c.Connect(ctx, func(string) {})
	if err != nil {
		return err
	}
	defer conn.Close()
	limited, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	err = conn.Access.Use(limited, func(store *clientv3.Client) error {
		_, err := registry.FormatKey.Fetch(limited, store, keyspace.Stale())
		return err
	})
	if local.NoQuorum(err) {
		return conn.Access.Diagnose(ctx)
	}
	return err
}

// NodeAt returns the ID of the cluster's node to which an address leads. The address need not be the context's.
func (c Context) NodeAt(ctx context.Context, text string) (id string, err error) {
	addresses, err := parseAddresses([]string{text})
	if err != nil {
		return "", err
	}
	access, err := local.FindRoot().FindAccess(c.Dir)
	if err != nil {
		return "", err
	}
	a := addresses[0]
	a.Target = a.login(false)
	r, err := openRelay(ctx, a, access, findTerminal())
	if err != nil {
		return "", err
	}
	defer r.close()
	return r.nodeID, nil
}

// TrySpares follows Try, which stops at the first address that works. It only warns of those that
// do not, because a node may be down. It renews nothing, because an address may be another cluster's.
func (c Context) TrySpares(ctx context.Context, warn func(string)) error {
	addresses, err := parseAddresses(c.Addresses)
	if err != nil || len(addresses) < 2 {
		return err
	}
	access, err := local.FindRoot().FindAccess(c.Dir)
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt) // which ssh itself ignores
	defer stop()
	for _, a := range addresses {
		a.Target = a.login(false)
		r, err := openRelay(ctx, a, access, findTerminal())
		r.close()
		if ctx.Err() != nil {
			return errors.New("interrupted; the context is stored, but not all of its addresses were tested")
		}
		if err != nil {
			warn(fmt.Sprintf("the address %s is stored, but does not work now: %v", a, err))
		}
	}
	return nil
}
