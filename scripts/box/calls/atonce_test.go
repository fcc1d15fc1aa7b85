//go:build full

package calls

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// A crowd makes several calls to boxd at once. A step is "DELAY CALL || DELAY CALL ...", or
// "FILL VOLUME", which makes a volume slow to measure and to delete.
type crowd struct {
	*daemon
	sequence.Outcome
	generator generator
	now       state
	requests  map[string]string // the calls that created the containers
	marks     int
}

func TestAtOnce(t *testing.T) {
	sequence.Run(t, sequence.Size{Seeds: 1, Steps: 300}, func(t *testing.T) sequence.World {
		return &crowd{daemon: startBoxd(t), generator: generator{imageMounts: true, aims: true}, requests: map[string]string{}}
	})
}

func (c *crowd) Next(random *rand.Rand) string {
	g := &c.generator
	g.Rand = random
	g.see(c.now)
	if g.chance(15) {
		return "FILL " + g.some("volume")
	}
	var calls []string
	for _, choices := range [][]choice{g.removals(), slices.Concat(g.removals(), g.stops()), g.uses(), g.uses(), g.uses()} {
		delay := time.Duration(g.IntN(1+g.IntN(8000))) * time.Microsecond
		calls = append(calls, fmt.Sprint(delay, " ", g.choose(choices)))
	}
	return strings.Join(calls, " || ")
}

func (c *crowd) Do(step string) error {
	if volume, ok := strings.CutPrefix(step, "FILL "); ok {
		c.fill(volume)
		return nil
	}
	r := round{before: c.now, requests: c.requests, responses: map[string]response{}}
	var all sync.WaitGroup
	var mu sync.Mutex
	for text := range strings.SplitSeq(step, " || ") {
		delayText, call, _ := strings.Cut(text, " ")
		delay, err := time.ParseDuration(delayText)
		require.NoError(c.t, err)
		if _, known := c.expand(call); !known {
			continue
		}
		if label := ownLabel.FindStringSubmatch(call); label != nil {
			c.requests["<"+label[1]+">"] = call
		}
		all.Go(func() {
			time.Sleep(delay)
			got := c.do(call)
			mu.Lock()
			defer mu.Unlock()
			if !r.responses[call].ok() { // it may be there twice
				r.responses[call] = got
			}
		})
	}
	all.Wait()
	for call, got := range r.responses {
		c.Count(kindOf(call), got.ok())
	}
	r.after = c.settled()
	err := r.check(r.responded, r.usedThingsExist, r.volumesKeepData, r.servicesRun, r.tagsStay)
	c.mark(r.after)
	c.now = c.settled()
	return err
}

// directory returns where a volume without options has its files, or "".
func (c *crowd) directory(s state, volume string) string {
	if !s.has("volume", volume) || s.fact("volume", volume, "options") != "" {
		return ""
	}
	name, _ := c.expand(volume)
	var v struct{ Mountpoint string }
	c.get("/volumes/"+name, &v)
	return v.Mountpoint
}

func (c *crowd) fill(volume string) {
	dir := c.directory(c.now, volume)
	if dir == "" || os.Mkdir(filepath.Join(dir, "ballast"), 0o755) != nil {
		c.Skipped()
		return
	}
	for n := range 3000 {
		require.NoError(c.t, os.WriteFile(fmt.Sprint(dir, "/ballast/", n), nil, 0o600))
	}
}

// mark writes a number into each new volume. It tells a volume from another of the same name.
func (c *crowd) mark(s state) {
	for _, volume := range s.all("volume") {
		if markOf(s, volume) != "" {
			continue
		}
		if dir := c.directory(s, volume); dir != "" {
			c.marks++
			require.NoError(c.t, os.WriteFile(dir+"/mark", fmt.Append(nil, c.marks), 0o600))
		}
	}
}

func markOf(s state, volume string) string {
	for _, file := range s.facts("volume", volume, "file") {
		if strings.HasPrefix(file, "mark:") {
			return file
		}
	}
	return ""
}

// A round is the calls that were made at once, with the states around them.
type round struct {
	before, after state
	requests      map[string]string
	responses     map[string]response // by call
}

// asked reports whether any call of the round contains one of the texts.
func (r *round) asked(texts ...string) bool {
	for call := range r.responses {
		if slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(call, text) }) {
			return true
		}
	}
	return false
}

func (r *round) check(checks ...func() (kind, what string)) error {
	for _, check := range checks {
		if kind, what := check(); kind != "" {
			return sequence.Violated(kind, fmt.Sprintf("%s\nresponses: %v\nchanges:\n%s", what, r.responses, strings.Join(r.before.changes(r.after), "\n")))
		}
	}
	return nil
}

func (r *round) responded() (kind, what string) {
	for call, got := range r.responses {
		deletes := strings.HasPrefix(call, "DELETE") || strings.Contains(call, "/prune")
		if got.code == 0 || deletes && got.code >= 500 {
			return "a call has failed", call
		}
	}
	return "", ""
}

func (r *round) usedThingsExist() (kind, what string) {
	hasNetwork := func(s state, name string) bool {
		return slices.ContainsFunc(s.all("network"), func(n string) bool { return s.fact("network", n, "name") == name })
	}
	for _, c := range r.after.all("container") {
		for _, kind := range []string{"volume", "image"} {
			for _, what := range r.after.facts("container", c, kind) {
				if !r.after.has(kind, what) && !r.isForcedOut(kind, what) {
					return "a container's " + kind + " is gone", c + " has " + what
				}
			}
		}
		running := r.after.fact("container", c, "state") == "running"
		for _, name := range r.after.facts("container", c, "network") {
			// As in dockerd, a network can be removed by name from under a stopped container.
			protected := hasNetwork(r.before, name) && slices.Contains(r.before.users("network", name), c) && !r.asked("DELETE /networks/")
			if name != "host" && (running || protected) && !hasNetwork(r.after, name) {
				return "a container's network is gone", c + " has " + name
			}
		}
	}
	return "", ""
}

// isForcedOut is true for an image that `rmi --force` may have taken from a container, in this round or an earlier one.
func (r *round) isForcedOut(kind, what string) bool {
	if kind != "image" {
		return false
	}
	for call := range r.responses {
		if strings.HasPrefix(call, "DELETE /images/") && strings.HasSuffix(call, "force=1") {
			return true
		}
	}
	return !r.before.has(kind, what) && len(r.before.users(kind, what)) > 0
}

func (r *round) volumesKeepData() (kind, what string) {
	for _, volume := range r.before.all("volume") {
		if r.after.has("volume", volume) && markOf(r.after, volume) == markOf(r.before, volume) {
			continue
		}
		users := r.before.users("volume", volume)
		if slices.ContainsFunc(users, func(c string) bool { return r.after.has("container", c) }) {
			return "a volume in use has lost its data", volume
		}
		// Otherwise it may go with a container that did not name it.
		unnamed := slices.ContainsFunc(users, func(c string) bool {
			named := strings.Contains(r.requests[c], `"`+volume)
			mayAlsoInherit := !strings.Contains(r.requests[c], `"VolumesFrom":[]`)
			return !named || mayAlsoInherit
		})
		if !unnamed && !r.asked("DELETE /volumes/", "/volumes/prune") {
			return "a volume is gone unasked", volume
		}
	}
	return "", ""
}

func (r *round) servicesRun() (kind, what string) {
	if r.asked("force=1", "/stop", "/kill") {
		return "", ""
	}
	services := r.before.users("state", "running")
	for _, c := range r.before.users("job", "false") {
		if r.responses["POST /containers/"+c+"/start"].ok() {
			services = append(services, c)
		}
	}
	for _, c := range services {
		// The ID of a container that was just removed may be the name of another.
		if r.after.fact("container", c, "state") != "running" && len(r.before.users("name", c)) == 0 {
			return "a running container is gone", c
		}
	}
	return "", ""
}

func (r *round) tagsStay() (kind, what string) {
	if r.asked("DELETE /images/", `"dangling":["false"]`) {
		return "", ""
	}
	var tags []string
	for _, image := range r.after.all("image") {
		tags = append(tags, r.after.facts("image", image, "tag")...)
	}
	for _, call := range slices.Sorted(maps.Keys(r.responses)) {
		_, query, isTag := strings.Cut(call, "/tag?repo=")
		if isTag && r.responses[call].ok() && !slices.Contains(tags, strings.Replace(query, "&tag=", ":", 1)) {
			return "a tagged image is pruned", call
		}
	}
	return "", ""
}
