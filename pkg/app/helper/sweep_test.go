//go:build full

package helper_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/appstatus"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/box/hostpath"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

const (
	sampleSize   = 40
	sweepWorkers = 4
)

// The outcomes of a project that count towards the sample.
const (
	comesBack = "comes back"
	misses    = "misses"
)

// TestCollectionsComeBack measures the figure for backups in docs/reference/compatibility.md. It takes a sample of the projects in
// COMPOSE_COLLECTIONS, and all in COMPOSE_PROJECTS. That lists Compose files, each with its overrides after commas.
// Each project is a subtest, so -run repeats a miss.
func TestCollectionsComeBack(t *testing.T) {
	dirs := collections(t)
	if !isLikeANode() {
		restic, err := os.Open(newVault(t).restic) // whose directory likeANode hides
		require.NoError(t, err)
		rerunLikeANode(t, restic)
		require.NoError(t, restic.Close())
		return
	}
	s := newSweep(t)
	var sample []string
	for _, dir := range dirs {
		sample = append(sample, composeFiles(t, dir)...)
	}
	rand.New(rand.NewPCG(need.Seed(t), 0)).Shuffle(len(sample), func(i, j int) { sample[i], sample[j] = sample[j], sample[i] })
	named := filepath.SplitList(os.Getenv("COMPOSE_PROJECTS"))
	s.queue, s.wanted = slices.Concat(named, sample), len(named)+sampleSize
	var workers sync.WaitGroup
	for range sweepWorkers {
		workers.Go(func() {
			for group, files := s.next(); group != ""; group, files = s.next() {
				outcome := ""
				t.Run(filepath.Base(filepath.Dir(files[0])), func(t *testing.T) {
					outcome = misses // unless it returns
					outcome = s.try(t, group, files, slices.Contains(named, strings.Join(files, ",")))
					t.Logf("%s: %s", outcome, files[0])
				})
				s.count(outcome, 1)
				if outcome != comesBack && outcome != misses {
					s.replace()
				}
			}
		})
	}
	workers.Wait()
	delete(s.counts, "")
	t.Logf("%v", s.counts)
	require.NotZero(t, s.counts[comesBack])
}

// A sweep runs several projects at a time on one node.
type sweep struct {
	n *node

	mutex   sync.Mutex
	changed *sync.Cond
	queue   []string
	wanted  int // how many more are taken from the queue
	begun   int
	claims  []string // of the projects that run now
	counts  map[string]int
}

func newSweep(t *testing.T) *sweep {
	v := &vault{t, "/srv/repositories", "/tmp/restic"}
	restic, err := os.ReadFile("/proc/self/fd/3")
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(v.restic, restic, 0o755))
	require.NoError(t, os.Mkdir(v.dir, 0o700))
	s := &sweep{n: v.newLab().first, counts: map[string]int{}}
	s.changed = sync.NewCond(&s.mutex)
	s.n.importStandIn()
	s.n.says(v.setting())
	return s
}

// next returns no group at the end.
func (s *sweep) next() (group string, files []string) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.wanted == 0 || s.begun == len(s.queue) {
		return "", nil
	}
	s.wanted--
	s.begun++
	return fmt.Sprint("p", s.begun), strings.Split(s.queue[s.begun-1], ",")
}

// replace makes up for a project that could not be tried.
func (s *sweep) replace() {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.wanted++
}

func (s *sweep) count(what string, more int) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.counts[what] += more
}

// claim waits until no other project has any of some names, or a path above or below such a name.
func (s *sweep) claim(names []string) (release func()) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	isTaken := func(name string) bool {
		return slices.ContainsFunc(s.claims, func(other string) bool { return spec.Overlap(name, other) })
	}
	for slices.ContainsFunc(names, isTaken) {
		s.changed.Wait()
	}
	s.claims = append(s.claims, names...)
	return func() {
		s.mutex.Lock()
		defer s.mutex.Unlock()
		s.claims = slices.DeleteFunc(s.claims, func(name string) bool { return slices.Contains(names, name) })
		s.changed.Broadcast()
	}
}

// isOfKernel reports whether a path of the node has devices, sockets or settings, to which no marker is written.
func isOfKernel(source string) bool {
	dirs := []string{"/dev", "/proc", "/sys", "/run", "/var/run", "/lib", "/etc/localtime", "/etc/timezone", hostpath.Timezone}
	return source == "/" || slices.ContainsFunc(dirs, func(dir string) bool { return spec.IsBelow(dir, source) })
}

// readModel takes the output of `docker compose config`. It returns what only one project of a node can have.
func readModel(t *testing.T, text string) (claims []string, canWrite bool) {
	var model struct {
		Services map[string]struct {
			ContainerName string `json:"container_name"`
			Ports         []struct{ Published string }
			Volumes       []spec.VolumeEntry
		}
		Networks, Volumes map[string]struct{ Name string }
	}
	require.NoError(t, json.Unmarshal([]byte(text), &model))
	for _, service := range model.Services {
		claims = append(claims, service.ContainerName)
		for _, port := range service.Ports {
			claims = append(claims, port.Published)
		}
		for _, m := range service.Volumes {
			if m.Type != "tmpfs" && !m.ReadOnly && !isOfKernel(m.Source) {
				claims, canWrite = append(claims, m.Source), true
			}
		}
	}
	for _, network := range model.Networks {
		claims = append(claims, network.Name)
	}
	for _, volume := range model.Volumes {
		claims = append(claims, volume.Name)
	}
	return claims, canWrite
}

// try deploys a project, and takes it through a backup and a restore. A project that is required has to start.
func (s *sweep) try(t *testing.T, group string, files []string, isRequired bool) (outcome string) {
	override, obstacle := standInsFor(t, files[0])
	if obstacle != "" {
		return obstacle
	}
	// A stand-in opens no port. If it exposed a port, a backup would wait for it as for a database that is still importing.
	s.n.WriteFile("/"+group+".yaml", strings.ReplaceAll(override, "    image: standin\n", "    image: standin\n    expose: !reset null\n"))
	var options []string
	for _, file := range append(files, group+".yaml") {
		options = append(options, "-f", file)
	}
	model, err := s.n.Run(slices.Concat([]string{"box", "compose", "-p", group}, options, []string{"config", "--format", "json"})...)
	if err != nil {
		require.False(t, isRequired, "%v", err)
		return "invalid"
	}
	claims, canWrite := readModel(t, model)
	if !canWrite {
		return "has no writable mount"
	}
	defer s.claim(claims)()
	output, err := s.n.Run(slices.Concat([]string{"nodectl", "group", "set", "--yes", group, "--settle", "0s", "--timeout", "5m"}, options)...)
	if strings.Contains(output, "stored revision") {
		defer func() {
			_, err := s.n.try("nodectl group delete --yes " + group + " --settle 0s")
			assert.NoError(t, err)
		}()
	}
	if err != nil {
		require.False(t, isRequired, "%s %v", output, err)
		t.Log(output, err)
		return "does not start"
	}
	s.backUpAndRestore(t, group)
	if t.Failed() {
		return misses
	}
	return comesBack
}

func (s *sweep) backUpAndRestore(t *testing.T, group string) {
	appctl := func(args ...string) string {
		output, err := s.n.Run(append([]string{"appctl", "-p", group}, args...)...)
		require.NoError(t, err, output)
		return output
	}
	mark := func(text string) {
		for _, m := range s.markersOf(t, group) {
			require.NoError(t, os.WriteFile(m.file, []byte(text), 0o644))
		}
	}
	before := len(s.markersOf(t, group))
	mark("saved " + group)
	appctl("backup")
	var status appstatus.Application
	require.NoError(t, json.Unmarshal([]byte(appctl("status", "-o", "json")), &status))
	mark("changed")
	appctl("restore", "--yes")
	markers := s.markersOf(t, group)
	require.Len(t, markers, before)
	for _, m := range markers {
		text, _ := os.ReadFile(m.file) // a missing file is a miss
		at := slices.IndexFunc(status.Data, func(d appstatus.Data) bool { return d.Path == m.source })
		switch {
		case string(text) == "saved "+group:
			s.count("mounts that come back", 1)
		case at >= 0 && status.Data[at].Backup == "none; it belongs to the system":
			t.Logf("%s is named as unsaved", m.name)
			s.count("mounts of the system, which the status names", 1)
		default:
			t.Errorf("%s has %q; the status has %v", m.name, text, status.Data)
		}
	}
}

// A marker is a file in a writable mount, or the mount itself.
type marker struct{ name, source, file string }

// markersOf goes through the root directories of the containers that run, to see what they see.
func (s *sweep) markersOf(t *testing.T, group string) (markers []marker) {
	text, err := s.n.Run("sh", "-ec", "box inspect $(box ps -aq --filter label=com.docker.compose.project="+group+")")
	require.NoError(t, err)
	var containers []container.InspectResponse
	require.NoError(t, json.Unmarshal([]byte(text), &containers))
	for _, c := range containers {
		for _, m := range c.Mounts {
			if !m.RW || m.Type == "tmpfs" || isOfKernel(m.Source) {
				continue
			}
			one := marker{name: c.Name + ":" + m.Destination, source: hostpath.Resolve(m.Source)}
			one.file = one.source
			if c.State.Running {
				one.file = fmt.Sprintf("/proc/%d/root%s", c.State.Pid, m.Destination)
			}
			info, err := os.Stat(one.file)
			require.NoError(t, err)
			if info.IsDir() {
				one.file += "/sweep-marker"
			}
			if info.IsDir() || info.Mode().IsRegular() {
				markers = append(markers, one)
			}
		}
	}
	return markers
}
