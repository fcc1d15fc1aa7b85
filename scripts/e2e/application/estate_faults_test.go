//go:build full

package application

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"github.com/corebox-os/corebox/scripts/internal/lab"
)

// This file has the faults of an estate.

const (
	tenantImage = "registry.test/site:1"
	diskPoint   = "/srv/data"
)

// faults come with the loss of a server. A step has them as words, such as "dies:shop".
type faults struct {
	dies       string // the role whose backup the server dies in
	emptied    string // the role whose data is wiped, and then backed up
	unreadable string // the role whose repository is away during the first attempt
	meddle     string // the verb of appctl that the owner tries on what is not back
	noDisk     bool   // a new server gets its disk only after the first attempt
	noImages   bool   // the registry has only restic's image during the first attempt
	abandoned  bool   // a recovery on another server comes first, and that server is lost too
	unmounted  bool   // a service on a live server has written to its container
}

// pickFaults returns the steps that come before a way to replace a server, and the words of its faults. Each application
// gets another fault, because it shows only one violation.
func pickFaults(random *rand.Rand, way string) (steps, words []string) {
	add := func(percent int, word string) {
		if random.IntN(100) < percent {
			words = append(words, word)
		}
	}
	if way == "replace" {
		add(75, "unmounted")
		return nil, words
	}
	kinds := []string{"clock", "dies", "emptied", "unreadable"}
	random.Shuffle(len(kinds), func(i, j int) { kinds[i], kinds[j] = kinds[j], kinds[i] })
	for i, role := range rolesWithData() {
		switch {
		case kinds[i] != "clock":
			add(90, kinds[i]+":"+role)
		case random.IntN(2) == 0:
			steps = append(steps, "misdate "+role+" ahead", "backup "+role)
		default:
			steps = append(steps, "backup "+role, "misdate "+role+" behind")
		}
	}
	add(90, "meddle:"+pickOne(random, "deploy", "deploy", "deploy", "start", "backup", "rm"))
	add(50, "no-disk")
	add(25, "no-images")
	if way == "restore" {
		add(20, "abandoned")
	}
	return steps, words
}

func parseFaults(words []string) faults {
	values := map[string]string{}
	for _, word := range words {
		key, value, hasValue := strings.Cut(word, ":")
		if !hasValue {
			value = "yes"
		}
		values[key] = value
	}
	return faults{
		dies: values["dies"], emptied: values["emptied"], unreadable: values["unreadable"], meddle: values["meddle"],
		noDisk: values["no-disk"] != "", noImages: values["no-images"] != "", abandoned: values["abandoned"] != "", unmounted: values["unmounted"] != "",
	}
}

// mountDisk imitates a disk with a bind mount, which hides what is below it. /srv is a link to /var/srv.
func mountDisk(n *lab.Node) {
	n.Run("mkdir -p /var/disk /var" + diskPoint + "; mount --bind /var/disk /var" + diskPoint)
}

func (w *estate) fillRegistry() { w.push(tenantImage, w.image, v1.Config{StopSignal: "SIGKILL"}) }

func (w *estate) emptyRegistry() {
	tag, err := name.NewTag(tenantImage)
	w.Check(err)
	transport := remote.WithTransport(w.client.Transport)
	manifest, err := remote.Head(tag, transport)
	w.Check(err)
	w.Check(remote.Delete(tag, transport))
	w.Check(remote.Delete(tag.Digest(manifest.Digest.String()), transport))
}

// misdate gives the last backup of a tenant, or the last saved cluster, the time of a clock that is wrong by a year. The
// nodes share the host's clock, so the store keeps the true time, and a restore may ask because the two differ.
func (w *estate) misdate(role, direction string) error {
	date := time.Now().AddDate(1, 0, 0)
	if direction == "behind" {
		date = time.Now().AddDate(-1, 0, 0)
	}
	rewrite := func(repository string, ids ...string) []string {
		before := w.snapshots(repository)
		output, err := w.restic(repository, append([]string{"rewrite", "--forget", "--retry-lock", "5s", "--new-time", date.Format(time.DateTime)}, ids...)...)
		if err != nil { // a lost server has left its lock
			w.T.Logf("cannot change the dates: %v\n%s", err, output)
			w.Skipped()
			return ids
		}
		return w.snapshotsSince(repository, before)
	}
	t := w.tenants[role]
	switch {
	case role == savedCluster:
		id, err := w.save()
		if err != nil {
			return err
		}
		rewrite(savedCluster, id)
		w.hasForked = true // or so it may seem
	case t != nil && len(t.saved.snapshots) > 0:
		t.saved.snapshots, t.isDoubtful = rewrite(t.name, t.saved.snapshots...), true
	default:
		w.Skipped()
	}
	return nil
}

// wipe empties a service's data as a faulty script would, and has that backed up.
func (w *estate) wipe(t *tenant) error {
	t.isDoubtful = true
	if err := w.must("appctl", "exec", "-p", t.name, "web", "sh", "-c", "rm /data/*; echo 1 >/data/version"); err != nil {
		return err
	}
	_, _ = w.try("appctl", "backup", "-p", t.name) // it may fail, as a warning
	return nil
}

// dieInBackup cuts the power of a tenant's node when the snapshots of all services but one have arrived.
func (w *estate) dieInBackup(t *tenant) {
	var arrived atomic.Int32
	isLast := make(chan struct{})
	fault := destinationFault(func(response http.ResponseWriter, r *http.Request) bool {
		if r.Method != http.MethodPost || !strings.HasPrefix(r.URL.Path, "/"+t.name+"/snapshots/") {
			return false
		}
		missing := len(t.services()) - int(arrived.Add(1))
		if missing > 0 {
			return false
		}
		if missing == 0 {
			close(isLast)
		}
		response.WriteHeader(http.StatusServiceUnavailable) // restic tries again for minutes
		return true
	})
	w.destination.fault.Store(&fault)
	defer w.destination.fault.Store(nil)

	backup := w.commandIn(w.Dir, "appctl", "backup", "-p", t.name)
	backup.Stdout, backup.Stderr, backup.WaitDelay = w.T.Output(), w.T.Output(), time.Second
	w.Check(backup.Start())
	hasExited := make(chan struct{})
	go func() {
		_ = backup.Wait() // it is killed
		close(hasExited)
	}()
	select {
	case <-isLast:
	case <-hasExited:
	}
	t.node.CutPower()
	_ = backup.Process.Kill() // it may have exited
	<-hasExited
}

// hideRepository makes a repository look as if it had been moved away, until the destination's fault is removed.
func (w *estate) hideRepository(repository string) {
	fault := destinationFault(func(response http.ResponseWriter, r *http.Request) bool {
		isHidden := strings.HasPrefix(r.URL.Path, fmt.Sprint("/", repository, "/"))
		if isHidden {
			http.NotFound(response, r)
		}
		return isHidden
	})
	w.destination.fault.Store(&fault)
}
