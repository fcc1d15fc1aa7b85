package discovery

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/zone"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/service"
	"github.com/corebox-os/corebox/pkg/node/nodedconf"
)

// The files of service discovery on a node.
const (
	ServicesDir  = nodedconf.ServicesDir
	TemplatesDir = nodedconf.TemplatesDir
	DNSFile      = nodedconf.DNSFile

	runDir         = "/run/corebox"
	runServicesDir = runDir + "/services.d"
	pendingDir     = runDir + "/reloads"
	statusFile     = runDir + "/discovery.json"
)

// systemState returns what `systemctl is-system-running` prints, or "" without systemd.
func systemState(ctx context.Context, root local.Root) string {
	if !hasSystemd(root) {
		return ""
	}
	state, _ := exec.CommandContext(ctx, "systemctl", "is-system-running").Output() // it fails in all states but one
	return strings.TrimSpace(string(state))
}

func hasSystemd(root local.Root) bool { return exists(root.Path("/run/systemd/system")) } // sd_booted(3)

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// applyService takes a key from a read or an event. A deletion has version 0.
func applyService(services zone.Services, kv *mvccpb.KeyValue) (err error) {
	if kv.Version != 0 {
		var i service.Instance
		i, err = service.Decode(kv.Key, kv.Value)
		if err == nil {
			services.Put(i)
			return nil
		}
	}
	services.Delete(string(kv.Key))
	return err
}

func needRoot(err error) error {
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%w; run this with sudo", err)
	}
	return err
}
