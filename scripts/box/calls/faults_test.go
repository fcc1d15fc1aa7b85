//go:build full

package calls

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/version"
	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// A faultyHost makes one call at a time, with containers that bind paths in the data root. A step is a call, or:
//
//	KILL DELAY CALL   kill boxd during the call, and start it again
//	FULL PAGES CALL   leave the data root that many free pages during the call
//	DAMAGE VOLUME     empty the volume's record, prune, and put the record back
//	FALLBACK          run the last release on the data root, and then this boxd again
type faultyHost struct {
	crowd
	bound map[string]uint64 // the inode of each container's directory in the data root
}

func TestWithFaults(t *testing.T) {
	sequence.Run(t, sequence.Size{Seeds: 1, Steps: 400}, func(t *testing.T) sequence.World {
		d := newDaemon(t)
		d.ballast, d.ids["root"] = true, d.dir+"/docker"
		require.NoError(t, os.Mkdir(d.dir+"/root", 0o711))
		require.NoError(t, syscall.Mount("tmpfs", d.dir+"/root", "tmpfs", 0, "size=2g"))
		d.serve(sequence.Build(t)+"/corebox", "boxd", "--data-root-link", d.ids["root"])
		return &faultyHost{crowd: crowd{daemon: d, generator: generator{imageMounts: true, aims: true, rootBinds: true}, requests: map[string]string{}}}
	})
}

func (h *faultyHost) Next(random *rand.Rand) string {
	g := &h.generator
	g.Rand = random
	g.see(h.now)
	restart := func() string { return "RESTART " + g.pick("TERM", "KILL") }
	return g.choose([]choice{
		{60, g.next},
		{18, func() string {
			delay := time.Duration(g.IntN(500<<g.IntN(9))) * time.Microsecond
			return fmt.Sprint("KILL ", delay, " ", g.choose(slices.Concat(g.uses(), g.removals(), g.stops(), g.others())))
		}},
		{18, func() string {
			return "FULL " + g.pick("0", "0", "1", "5", "50") + " " + g.choose([]choice{{10, g.next}, {1, restart}})
		}},
		{2, restart},
		{1, func() string { return "DAMAGE " + g.some("volume") }},
		{1, func() string { return "FALLBACK" }},
	})
}

func (h *faultyHost) Kind(step string) string { return kindOf(step) }

func (h *faultyHost) Do(step string) error {
	if _, known := h.expand(step); !known {
		h.Skipped()
		return nil
	}
	if label := ownLabel.FindStringSubmatch(step); label != nil {
		h.requests["<"+label[1]+">"] = step
	}
	r := round{before: h.now, requests: h.requests, responses: map[string]response{}}
	if err := h.perform(step, r.responses); err != nil {
		return err
	}
	if got := h.send("GET", "/volumes", nil); !got.ok() {
		return sequence.Violated("the volumes cannot be listed", got.body)
	}
	r.after = h.settled()
	if r.after.busy() {
		return sequence.Violated("a container never ends", fmt.Sprint(r.after))
	}
	err := r.check(r.usedThingsExist, r.volumesKeepData, r.tagsStay, h.mountsAreWhole)
	h.mark(r.after)
	h.now = h.settled()
	return err
}

// perform adds the calls that it makes to responses.
func (h *faultyHost) perform(step string, responses map[string]response) error {
	verb, rest, _ := strings.Cut(step, " ")
	argument, call, _ := strings.Cut(rest, " ")
	switch verb {
	case "RESTART":
		return h.replace(signals[argument], h.command[0])
	case "FALLBACK":
		return h.fallBack()
	case "DAMAGE":
		return h.damage(argument, responses)
	case "FULL":
		defer h.limitDisk(argument)()
		return h.perform(call, responses)
	case "KILL":
		delay, err := time.ParseDuration(argument)
		require.NoError(h.t, err)
		victim := h.process
		time.AfterFunc(delay, func() { victim.stop(syscall.SIGKILL) })
		responses[call] = h.do(call)
		<-victim.done
		return h.replace(syscall.SIGKILL, h.command[0])
	}
	got := h.do(step)
	responses[step] = got
	if !got.ok() {
		h.Refused()
	}
	if kind, what := (&round{responses: responses}).responded(); kind != "" { // a removal must work on a full disk too
		return sequence.Violated(kind, what+": "+got.body)
	}
	return nil
}

// replace ends the daemon, and starts a program in its place.
func (h *faultyHost) replace(signal syscall.Signal, program string) error {
	h.client.CloseIdleConnections()
	h.process.stop(signal)
	h.command[0] = program
	if err := h.start(); err != nil {
		return sequence.Violated("boxd does not start", err.Error())
	}
	return nil
}

func (h *faultyHost) fallBack() error {
	released, err := exec.Command("../../released", "binary", version.Previous).Output()
	require.NoError(h.t, err)
	own := h.command[0]
	if err := h.replace(syscall.SIGKILL, strings.TrimSpace(string(released))+"/corebox"); err != nil {
		return err
	}
	return h.replace(syscall.SIGTERM, own)
}

func (h *faultyHost) limitDisk(freePages string) (undo func()) {
	free, err := strconv.ParseUint(freePages, 10, 64)
	require.NoError(h.t, err)
	var disk syscall.Statfs_t
	require.NoError(h.t, syscall.Statfs(h.dir+"/root", &disk))
	resize := func(pages uint64) error {
		return syscall.Mount("", h.dir+"/root", "", syscall.MS_REMOUNT, fmt.Sprint("nr_blocks=", pages))
	}
	if resize(disk.Blocks-disk.Bfree+free) != nil { // something has been written meanwhile
		h.Skipped()
	}
	return func() { require.NoError(h.t, resize(disk.Blocks)) }
}

func (h *faultyHost) damage(volume string, responses map[string]response) error {
	name, _ := h.expand(volume)
	file := h.dir + "/root/volumes/" + name + "/volume.json"
	record, err := os.ReadFile(file)
	if err != nil {
		h.Skipped()
		return nil
	}
	require.NoError(h.t, os.Truncate(file, 0))
	var failure error
	for _, call := range []string{"GET /volumes", "GET /system/df", `POST /volumes/prune?filters={"all":["true"]}`} {
		responses[call] = h.do(call)
		if !responses[call].ok() {
			failure = sequence.Violated("a damaged record affects other volumes", call+": "+responses[call].body)
		}
	}
	if err := os.WriteFile(file, record, 0o600); err != nil {
		return sequence.Violated("a volume is pruned without its record", volume)
	}
	return failure
}

// mountsAreWhole checks that a bound directory stays while its container exists, and that a
// container that has started got all of an image's files in a volume, or none.
func (h *faultyHost) mountsAreWhole() (kind, what string) {
	var containers []struct {
		ID, State string
		Mounts    []struct{ Type, Source, Destination string }
	}
	h.get("/containers/json?all=1", &containers)
	before := h.bound
	h.bound = map[string]uint64{}
	for _, c := range containers {
		for _, m := range c.Mounts {
			where := h.symbolic(c.ID + " has " + m.Source)
			if m.Type == "volume" && c.State != "created" && hasPartOfBallast(m.Source) {
				return "a container has a half-filled volume", where
			}
			mayBeCovered := strings.Contains(m.Source, "/volumes/bound/") // by that volume's device
			if m.Destination != rootTarget || mayBeCovered {
				continue
			}
			var dir syscall.Stat_t
			_ = syscall.Stat(m.Source, &dir) // the first start makes it
			h.bound[c.ID] = dir.Ino
			if before[c.ID] != 0 && before[c.ID] != dir.Ino {
				return "a bound directory is deleted", where
			}
		}
	}
	return "", ""
}

func hasPartOfBallast(dir string) bool {
	entries, err := os.ReadDir(dir + "/ballast")
	isCutShort := func(entry os.DirEntry) bool {
		info, err := entry.Info()
		return err != nil || info.Size() == 0
	}
	return err == nil && (len(entries) != ballastFiles || slices.ContainsFunc(entries, isCutShort))
}

// Finish checks that the faults have left nothing that cannot be removed.
func (h *faultyHost) Finish() error {
	for _, kind := range []string{"container", "volume", "network"} {
		for _, what := range h.settled().all(kind) {
			if got := h.do("DELETE /" + kind + "s/" + what + "?force=1"); !got.ok() {
				return sequence.Violated("an object cannot be removed", what+": "+got.body)
			}
		}
	}
	return nil
}
