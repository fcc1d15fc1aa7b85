package join

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/node/nodedconf"
)

const (
	dataDir      = "/var/lib/kvd"
	backupDir    = "/var/lib/kvd-backups"
	ownEnvFile   = "/etc/corebox/kvd.env"
	restartFile  = local.Dir + "/restart-kvd" // kvd has not read its current settings yet
	updateDropIn = "/etc/corebox/update.conf.d/00-cluster.conf"
	maxVoters    = 5
)

// storeEnv returns kvd's settings, as NAME=VALUE. The last one matters only to an empty replica.
func (h Host) storeEnv(s local.State) []string {
	members := lists.Map(slices.Sorted(maps.Keys(s.Replicas)), func(name string) string { return name + "=" + local.URL(s.Replicas[name], layout.PeerPort) })
	pair, cas := h.Root.Path(local.ReplicaFile), h.Root.Path(local.CAFile)
	return []string{
		"KVD_NAME=" + s.Node.Name,
		fmt.Sprintf("KVD_LISTEN_CLIENT_URLS=http://%s,https://0.0.0.0:%d", local.Loopback, layout.ClientPort),
		fmt.Sprintf("KVD_LISTEN_PEER_URLS=https://0.0.0.0:%d", layout.PeerPort),
		"KVD_ADVERTISE_CLIENT_URLS=" + local.URL(s.Node.Address, layout.ClientPort),
		"KVD_INITIAL_ADVERTISE_PEER_URLS=" + local.URL(s.Node.Address, layout.PeerPort),
		"KVD_CERT_FILE=" + pair, "KVD_KEY_FILE=" + pair, "KVD_TRUSTED_CA_FILE=" + cas,
		"KVD_PEER_CERT_FILE=" + pair, "KVD_PEER_KEY_FILE=" + pair, "KVD_PEER_TRUSTED_CA_FILE=" + cas,
		"KVD_PEER_CERT_ALLOWED_CN=" + pki.ReplicaName,
		"KVD_PEER_SKIP_CLIENT_SAN_VERIFICATION=true", // a node may have several addresses
		"KVD_ACCESS_POLICY_FILE=" + h.Root.Path(local.PolicyFile),
		fmt.Sprintf("KVD_VOTERS=%d", maxVoters),
		"KVD_DEFAULT_BACKUP_URL=" + h.Root.Path(backupDir),
		"KVD_INITIAL_CLUSTER_STATE=existing",
		"KVD_INITIAL_CLUSTER=" + strings.Join(members, ","),
	}
}

// converge makes the node match its state.
func (h Host) converge(ctx context.Context, s local.State) error {
	if s.Expelled != "" {
		stopErr := h.disableStore(ctx) // the keys go even if kvd does not stop
		return errors.Join(stopErr, h.remove(local.SignerFile, local.OperatorFile, local.EngineFile, local.KubernetesFile, local.ReplicaFile))
	}
	if s.Node.Replica {
		if err := h.issue(s); err != nil {
			return err
		}
	}
	if err := h.writeTrust(s); err != nil {
		return err
	}
	if !s.Node.Replica && h.exists(local.StoreEnvFile) {
		if err := h.dropReplica(ctx); err != nil {
			return err
		}
	}
	// Until the settings are written, the data directory is that of the node's own store.
	if !h.exists(local.StoreEnvFile) && !h.Founding() {
		if err := h.setStoreAside(ctx, "before-join"); err != nil {
			return err
		}
	}
	if s.Node.Replica {
		if err := h.enableStore(ctx, s); err != nil {
			return err
		}
	}
	return h.pointUpdater(s)
}

// dropReplica makes a demoted node a watcher. The settings go last, so that it can be repeated.
func (h Host) dropReplica(ctx context.Context) error {
	if err := h.setStoreAside(ctx, "before-demotion"); err != nil {
		return err
	}
	return h.remove(local.SignerFile, local.OperatorFile, local.EngineFile, local.KubernetesFile, local.ReplicaFile, local.StoreEnvFile)
}

// disableStore stops kvd, and keeps it from starting.
func (h Host) disableStore(ctx context.Context) error {
	if !h.exists(local.NoStoreFile) {
		if err := h.write(restartFile, "", 0o644); err != nil {
			return err
		}
		if err := h.write(local.NoStoreFile, "", 0o644); err != nil {
			return err
		}
	}
	if !h.exists(restartFile) {
		return nil
	}
	// Unlike a stop, this evaluates the unit's condition, from which the health checks see the intent.
	if err := h.systemctl(ctx, "restart", "kvd.service"); err != nil {
		return err
	}
	return h.remove(restartFile)
}

func (h Host) setStoreAside(ctx context.Context, why string) error {
	if err := h.disableStore(ctx); err != nil || !h.exists(dataDir) {
		return err
	}
	kept := dataDir + "." + why + "-" + time.Now().UTC().Format("20060102T150405.000")
	if err := os.Rename(h.Root.Path(dataDir), h.Root.Path(kept)); err != nil {
		return fmt.Errorf("cannot set the store aside: %w", err)
	}
	h.Log.Warn("this node's previous store is kept in " + kept)
	return atomicfile.SyncDir(filepath.Dir(h.Root.Path(dataDir)))
}

func (h Host) enableStore(ctx context.Context, s local.State) error {
	env := h.storeEnv(s)
	fixed := "# Written by noded. Other settings belong in " + ownEnvFile + ".\n" + strings.Join(env[:len(env)-1], "\n") + "\n"
	if !strings.HasPrefix(h.read(local.StoreEnvFile), fixed) || h.exists(local.NoStoreFile) {
		if err := h.write(restartFile, "", 0o644); err != nil {
			return err
		}
	}
	if err := h.write(local.StoreEnvFile, fixed+env[len(env)-1]+"\n", 0o644); err != nil || !h.exists(restartFile) {
		return err
	}
	if err := h.remove(local.NoStoreFile, local.ApplicationFile); err != nil {
		return err
	}
	if err := os.MkdirAll(h.Root.Path(backupDir), 0o700); err != nil { // kvd.service gives it to its user
		return err
	}
	if err := h.systemctl(ctx, "restart", "--no-block", "kvd.service"); err != nil {
		return err
	}
	return h.remove(restartFile)
}

// pointUpdater gives updated the node's certificate for the reboot lock, unless the operator
// has chosen a store for it.
func (h Host) pointUpdater(s local.State) error {
	files, _ := filepath.Glob(h.Root.Path(filepath.Dir(updateDropIn)) + "/*") // the pattern is valid
	for _, file := range append(files, h.Root.Path("/etc/corebox/update.conf")) {
		text, _ := os.ReadFile(file) // updated reports what it cannot read
		for line := range strings.Lines(string(text)) {
			if strings.HasPrefix(strings.TrimSpace(line), "KV_ENDPOINTS") && !strings.Contains(line, "http://"+local.Loopback) && file != h.Root.Path(updateDropIn) {
				return h.remove(updateDropIn)
			}
		}
	}
	access := h.Root.Access(local.NodeFile)
	if !s.Node.Replica { // behind a local endpoint, updated would expect a local member
		access.Endpoints = s.Endpoints()
	}
	return h.write(updateDropIn, fmt.Sprintf("# Written by noded.\nKV_ENDPOINTS=%s\nKV_CACERT=%s\nKV_CERT=%s\nKV_KEY=%s\n",
		strings.Join(access.Endpoints, ","), access.CA, access.Cert, access.Key), 0o644)
}

// Conflict reports a setting of the operator's for kvd that the cluster's would override.
func (h Host) Conflict() error {
	for line := range strings.Lines(h.read(ownEnvFile)) {
		name, _, _ := strings.Cut(line, "=")
		name = strings.TrimSpace(name)
		if nodedconf.Manages(name) {
			return fmt.Errorf("%s sets %s, which the cluster manages: remove that line", ownEnvFile, name)
		}
	}
	return nil
}

// inspectStore calls look with the node's own store, once that is known to be a plain cluster of one.
func (h Host) inspectStore(ctx context.Context, look func(context.Context, *clientv3.Client) error) error {
	if err := h.Conflict(); err != nil {
		return err
	}
	if err := h.systemctl(ctx, "start", "kvd.service"); err != nil {
		return err
	}
	store, err := local.Access{Endpoints: []string{"http://" + local.Loopback}}.Dial()
	if err != nil {
		return err
	}
	defer func() { _ = store.Close() }() // it only reads
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	auth, err := store.AuthStatus(ctx)
	if err != nil {
		return fmt.Errorf("cannot read this node's store at %s: %w", local.Loopback, err)
	}
	if auth.Enabled {
		return errors.New("this node's store has users and passwords, and a cluster takes roles from certificates: run 'kvctl auth disable' first")
	}
	members, err := store.MemberList(ctx)
	if err != nil {
		return err
	}
	if len(members.Members) > 1 {
		return fmt.Errorf("this node's store is one of %d members: remove the others, or this one, with 'kvctl member remove' first", len(members.Members))
	}
	return look(ctx, store)
}

// countOwn leaves out the reboot lock, which every node has.
func countOwn(ctx context.Context, store *clientv3.Client) (int64, error) {
	all, err := keyspace.Prefix("").Count(ctx, store)
	if err != nil {
		return 0, err
	}
	lock, err := keyspace.Prefix(layout.Updates).Count(ctx, store)
	if err != nil {
		return 0, err
	}
	return all - lock, nil
}
