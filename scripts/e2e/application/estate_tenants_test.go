//go:build full

package application

import (
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/scripts/internal/lab"
	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// This file has the applications of an estate, and the owner's daily commands.

// The roles of tenants. The roles shop and wiki have two services, each with a volume.
const (
	onDisk    = "blog" // has its data in a directory on a disk of its own
	stateless = "page" // has no mount that it can write to
)

func rolesWithData() []string { return []string{"shop", "wiki", onDisk} }
func roles() []string         { return append(rolesWithData(), stateless) }

// A tenant is an application whose services run testdata/ledger.sh, each on a port of its own.
type tenant struct {
	role, name string
	port       int // of its first service
	node       *lab.Node
	version    string // "" after a restore, which may bring the definitions of the backup
	isStopped  bool

	// The live data must have these. A mark goes to all services between two commands, so a whole backup has it in all or in none.
	marks  []string
	marked int // counts the marks
	ledger     // of the first service
	saved  savedData

	isDoubtful bool // its history gives a restore a reason to ask for a backup
	isOwed     bool // its data is lost, has no backup, and is not given up
	isRemoved  bool // during a recovery
	isSpoilt   bool // it has had a violation, so the model does not describe it
}

// savedData describes the last whole backup that the owner has asked for.
type savedData struct {
	marks, records []string
	snapshots      []string // their IDs
}

func (t *tenant) hasData() bool { return t.role != stateless }

func (t *tenant) services() []string {
	if t.role == onDisk || t.role == stateless {
		return []string{"web"}
	}
	return []string{"web", "db"}
}

// url takes the index of a service.
func (t *tenant) url(n *lab.Node, service int) string {
	return fmt.Sprint("http://", n.Address, ":", t.port+service, ledgerPath)
}

// compose gives each place of data some ballast, so that it shrinks when it is emptied.
func (t *tenant) compose() string {
	const format = `  %s:
    image: ` + tenantImage + `
    restart: always
    command: [sh, -c, "%sexec httpd -f -h /www"]
    environment: {VERSION: "${VERSION}"}
    ports: ["%d:80"]
    secrets: [token]
    volumes: ["./www:/www:ro"%s]
`
	const ballast = "[ -e /data/ballast ] || head -c 200000 /dev/urandom >/data/ballast; "
	text := "x-corebox: {settle: 0s, timeout: 90s}\nsecrets: {token: {external: true}}\nvolumes: {web: , db: }\nservices:\n"
	for i, service := range t.services() {
		switch t.role {
		case stateless:
			text += fmt.Sprintf(format, service, "", t.port+i, "")
		case onDisk:
			text += fmt.Sprintf(format, service, ballast, t.port+i, ", '"+diskPoint+"/"+t.name+":/data'")
		default:
			text += fmt.Sprintf(format, service, ballast, t.port+i, ", '"+service+":/data'")
		}
	}
	return text
}

// writeProject returns the Compose file.
func (w *estate) writeProject(t *tenant) string {
	dir := w.Dir + "/projects/" + t.name
	w.Write(dir+"/compose.yaml", t.compose())
	w.Write(dir+"/.env", "VERSION="+t.version+"\n")
	w.Host("install", "-D", "testdata/ledger.sh", dir+"/www"+ledgerPath)
	return dir + "/compose.yaml"
}

// deploy puts a new application on a node. Another stays where it is.
func (w *estate) deploy(role, version string, n *lab.Node) error {
	var placement []string
	t := w.tenants[role]
	if t == nil {
		w.born++
		t = &tenant{role: role, name: fmt.Sprint(role, w.born), port: 8080 + 2*w.born, node: n}
		w.tenants[role] = t
		w.createRepository(t.name)
		placement = []string{"--node", w.nameOf(n)}
	}
	t.version, t.isStopped = version, false
	return w.change(append([]string{"appctl", "deploy", "--yes", "-f", w.writeProject(t)}, placement...)...)
}

// mark writes a new record to all services of a running tenant with data.
func (w *estate) mark(t *tenant) error {
	if !t.hasData() || t.isStopped {
		return nil
	}
	t.marked++
	mark := fmt.Sprint("m", t.marked)
	for i := range t.services() {
		if err := w.store(t.url(t.node, i), mark); err != nil {
			return err
		}
	}
	t.marks = append(t.marks, mark)
	return nil
}

func (w *estate) store(url, record string) error {
	return eventually("refused write", func() error {
		page, err := readLedger(w.visitor, url+"?"+record)
		if err == nil && !slices.Contains(page.records, record) {
			return fmt.Errorf("%s has not stored %s", url, record)
		}
		return err
	})
}

// backUp writes first, so that each backup differs from the one before it.
func (w *estate) backUp(t *tenant) error {
	if err := w.mark(t); err != nil {
		return err
	}
	before := w.snapshots(t.name)
	if output, err := w.try("appctl", "backup", "-p", t.name); err != nil {
		w.spoil(t, sequence.Violated("failed backup", output))
		return nil
	}
	w.noteBackup(t, before)
	return nil
}

// noteBackup takes the snapshots that the repository had before.
func (w *estate) noteBackup(t *tenant, before []plainSnapshot) {
	t.saved = savedData{marks: slices.Clone(t.marks), records: t.records(), snapshots: w.snapshotsSince(t.name, before)}
	if len(t.saved.snapshots) < len(t.services()) {
		w.spoil(t, sequence.Violated("incomplete backup", "its new snapshots are: "+strings.Join(t.saved.snapshots, " ")))
	}
}

// removeSpoilt makes way for a new application in the same role.
func (w *estate) removeSpoilt() {
	for _, t := range w.all() {
		if t.isSpoilt {
			_ = w.change("appctl", "rm", "--yes", "-p", t.name) // the cluster may not have it
			delete(w.tenants, t.role)
		}
	}
}
