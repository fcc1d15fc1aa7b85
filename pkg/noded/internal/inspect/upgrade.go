package inspect

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/kargs"
	"github.com/corebox-os/corebox/pkg/disk/secureboot"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/update/config"
	"github.com/corebox-os/corebox/pkg/update/control"
)

const (
	uploadsDir = config.UploadsDir
	maxBundle  = 2 << 30
	maxOrder   = 64 << 10
)

func (s Server) confirmVersion(context.Context, none, *response[none]) error {
	return atomicfile.Write(s.Root.Path(config.ConfirmedFile), nil, 0o644)
}

func (s Server) receiveUpgrade(ctx context.Context, upload nodeapi.Payload[io.Reader], out *response[nodeapi.UpgradeFacts]) error {
	if !s.receiving.TryLock() {
		return statusError{http.StatusConflict, errcode.Busy.Mark(errors.New("the node is receiving another upgrade"))}
	}
	defer s.receiving.Unlock()
	body := impatientReader{http.MaxBytesReader(out.w, io.NopCloser(upload.Body), maxBundle), http.NewResponseController(out.w), s.stall}
	isOperator := pki.HasRole(out.request.TLS.PeerCertificates[0], layout.Operator)
	if err := s.upgrade(ctx, bufio.NewReaderSize(body, maxOrder), isOperator); err != nil {
		_, _ = io.Copy(io.Discard, body) // or the client would see only a broken connection
		return statusError{http.StatusConflict, err}
	}
	out.deed.Result = events.Started
	facts, err := s.upgradeFacts(ctx, none{})
	if err != nil {
		return err
	}
	if update := facts.Status.Update; update != nil {
		out.deed.Detail = "to " + update.Version
	}
	return out.send(facts)
}

// An impatientReader keeps a workstation that has gone to sleep from blocking the next upgrade.
type impatientReader struct {
	body       io.Reader
	controller *http.ResponseController
	stall      time.Duration
}

func (r impatientReader) Read(p []byte) (int, error) {
	_ = r.controller.SetReadDeadline(time.Now().Add(r.stall)) // it fails only if the read does
	defer func() { _ = r.controller.SetReadDeadline(time.Time{}) }()
	return r.body.Read(p)
}

func (s Server) updater() control.Client { return control.Client{Socket: s.Root.Path(control.Socket)} }

func (s Server) upgradeFacts(ctx context.Context, _ none) (f nodeapi.UpgradeFacts, err error) {
	settings, err := config.Load(string(s.Root))
	if err != nil {
		return f, fmt.Errorf("its update settings are invalid: %w", err)
	}
	line, err := os.ReadFile(s.Root.Path("/proc/cmdline"))
	if err != nil {
		return f, err
	}
	enforcing, err := secureboot.Enforcing(os.DirFS(s.Root.Path(esp.Vars)))
	if err != nil {
		return f, err
	}
	f.CommandLine = string(line)
	f.TakesDeltas, f.TakesOrders = true, true
	f.Publisher = settings.TrustedRoot != ""
	f.SecureBoot = enforcing || slices.Contains(strings.Fields(f.CommandLine), kargs.Signed)
	f.Status, err = s.updater().Status(ctx)
	return f, err
}

// upgrade lets the updater trust the operator's root for one bundle, unless the node has a trust of its own.
func (s Server) upgrade(ctx context.Context, body *bufio.Reader, isOperator bool) error {
	facts, err := s.upgradeFacts(ctx, none{})
	if err != nil {
		return err
	}
	if facts.Publisher || facts.SecureBoot {
		return errors.New("the node has a publisher or Secure Boot, and takes no release from a workstation")
	}
	var order nodeapi.UpgradeOrder
	line, err := body.ReadSlice('\n')
	if err == nil {
		err = json.Unmarshal(line, &order)
	}
	if err != nil {
		return fmt.Errorf("cannot read the request: %w", err)
	}
	if order.Force && !isOperator {
		return errors.New("only an operator may force a reboot")
	}
	uploads := s.Root.Path(uploadsDir)
	if err := os.MkdirAll(uploads, 0o700); err != nil {
		return err
	}
	earlier, _ := filepath.Glob(uploads + "/*") // the pattern is valid
	dir, err := os.MkdirTemp(uploads, "")
	if err != nil {
		return err
	}
	err = s.applyUpload(ctx, dir, order, body)
	if err != nil && !control.IsUnanswered(err) {
		return errors.Join(err, os.RemoveAll(dir))
	}
	for _, superseded := range earlier {
		_ = os.RemoveAll(superseded) // the next upgrade tries again
	}
	if err != nil { // the updater may have recorded the command, and then goes on after its restart
		return errcode.NoUpdater.Mark(err)
	}
	return nil
}

func (s Server) applyUpload(ctx context.Context, dir string, order nodeapi.UpgradeOrder, bundle io.Reader) error {
	command := control.Command{Verb: "apply", Bundle: dir + "/bundle", Root: dir + "/root.json"}
	command.Reboot, command.IsRepair = urgency(order.Now, order.Force), order.IsRepair
	for name, content := range map[string]io.Reader{command.Bundle: bundle, command.Root: bytes.NewReader(order.Root)} {
		if err := storeUpload(name, content); err != nil {
			return fmt.Errorf("cannot store the bundle: %w", err)
		}
	}
	if err := ctx.Err(); err != nil { // the operator may have been revoked meanwhile
		return err
	}
	if order.Retry {
		_ = exec.CommandContext(ctx, "updatectl", "unlock", "--resume").Run() // the status shows a halt that stays
	}
	// Once it is sent, the updater acts on it, and needs the files.
	_, err := s.updater().Do(context.WithoutCancel(ctx), command)
	return err
}

func storeUpload(name string, content io.Reader) error {
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // after the sync
	if _, err := io.Copy(f, content); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(name))
}
