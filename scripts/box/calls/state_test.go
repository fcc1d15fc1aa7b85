package calls

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
)

// A state is what exists on a daemon. A key is a kind and a symbol or name, such as "container <c7>",
// and its value is a sorted list of words like name=db.
type state map[string]string

func (s state) add(kind, what string, facts ...string) {
	slices.Sort(facts)
	s[kind+" "+what] = strings.Join(facts, " ")
}

// all returns the symbols or names of a kind, sorted.
func (s state) all(kind string) (found []string) {
	for _, key := range slices.Sorted(maps.Keys(s)) {
		if what, ok := strings.CutPrefix(key, kind+" "); ok {
			found = append(found, what)
		}
	}
	return found
}

func (s state) has(kind, what string) bool {
	_, ok := s[kind+" "+what]
	return ok
}

// facts returns the values of the words with a name.
func (s state) facts(kind, what, name string) (values []string) {
	for word := range strings.FieldsSeq(s[kind+" "+what]) {
		if value, ok := strings.CutPrefix(word, name+"="); ok {
			values = append(values, value)
		}
	}
	return values
}

func (s state) fact(kind, what, name string) string {
	return strings.Join(s.facts(kind, what, name), ",")
}

// users returns the containers with a fact, such as volume=data.
func (s state) users(name, value string) []string {
	return slices.DeleteFunc(s.all("container"), func(c string) bool { return !slices.Contains(s.facts("container", c, name), value) })
}

// changes returns "- KEY" for what is gone in next, and "+ KEY | FACTS" for what is new or different.
func (s state) changes(next state) (lines []string) {
	for _, key := range slices.Sorted(maps.Keys(s)) {
		if _, ok := next[key]; !ok {
			lines = append(lines, "- "+key)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(next)) {
		if facts, ok := s[key]; !ok || facts != next[key] {
			lines = append(lines, strings.TrimSpace("+ "+key+" | "+next[key]))
		}
	}
	return lines
}

// busy reports whether a container is about to exit, or to be removed.
func (s state) busy() bool {
	return slices.ContainsFunc(s.all("container"), func(c string) bool {
		status := s.fact("container", c, "state")
		working := status == "running" && s.fact("container", c, "job") == "true"
		leaving := status == "exited" && s.fact("container", c, "rm") == "true"
		return working || leaving || status == "removing"
	})
}

func (d *daemon) get(path string, into any) {
	got := d.send("GET", path, nil)
	require.True(d.t, got.ok(), "%s: GET %s: %v", d.command[0], path, got)
	require.NoError(d.t, json.Unmarshal([]byte(got.body), into))
}

// settled returns the state once it is not busy.
func (d *daemon) settled() state {
	for deadline := time.Now().Add(patience); ; time.Sleep(5 * time.Millisecond) {
		s := state{}
		d.readContainers(s) // first: a container that has gone has written all that it will
		if s.busy() && time.Now().Before(deadline) {
			continue
		}
		d.readImages(s)
		d.readNetworks(s)
		d.readContainers(s) // with the symbols of its image
		d.readVolumes(s)
		s.add("directory", "<bind>", files(d.dir+"/bind")...)
		return s
	}
}

func (d *daemon) readContainers(s state) {
	var containers []struct {
		ID, State, ImageID string
		Names              []string
		Labels             map[string]string
		Mounts             []struct {
			Type, Name, Destination string
			RW                      bool
		}
		NetworkSettings struct{ Networks map[string]struct{} }
	}
	d.get("/containers/json?all=1", &containers)
	slices.Reverse(containers) // a volume is called after its first container
	for _, c := range containers {
		d.learn(c.Labels["c"], c.ID) // a kill may have swallowed the response
		facts := []string{
			"name=" + d.symbolic(strings.TrimPrefix(strings.Join(c.Names, ","), "/")), "state=" + c.State, "image=" + d.symbolic(strings.TrimPrefix(c.ImageID, "sha256:")),
			"job=" + c.Labels["job"], "rm=" + c.Labels["rm"],
		}
		for _, m := range c.Mounts {
			name := strings.TrimPrefix(m.Name, "sha256:")
			if m.Type == "volume" && name != longName {
				d.learn(c.Labels["c"]+"@"+filepath.Base(m.Destination), name)
			}
			facts = append(facts, fmt.Sprintf("%s=%s,%s,%t", m.Destination, m.Type, d.symbolic(name), m.RW))
			if name != "" {
				facts = append(facts, m.Type+"="+d.symbolic(name))
			}
		}
		for name := range c.NetworkSettings.Networks {
			facts = append(facts, "network="+d.symbolic(name))
		}
		s.add("container", d.symbolic(c.ID), facts...)
	}
}

func (d *daemon) readImages(s state) {
	var images []struct {
		ID       string
		RepoTags []string
		Labels   map[string]string
	}
	d.get("/images/json?all=1", &images)
	for _, i := range images {
		d.learn(i.Labels["i"], i.ID)
		var facts []string
		for _, tag := range i.RepoTags {
			facts = append(facts, "tag="+d.symbolic(tag))
		}
		s.add("image", d.symbolic(strings.TrimPrefix(i.ID, "sha256:")), facts...)
	}
}

func (d *daemon) readNetworks(s state) {
	var networks []struct {
		ID, Name string
		Labels   map[string]string
	}
	d.get("/networks", &networks)
	for _, n := range networks {
		if n.Labels["n"] != "" {
			d.learn(n.Labels["n"], n.ID)
			s.add("network", d.symbolic(n.ID), "name="+d.symbolic(n.Name))
		}
	}
}

func (d *daemon) readVolumes(s state) {
	var list struct {
		Volumes []struct {
			Name, Mountpoint string
			Labels, Options  map[string]string
		}
	}
	d.get("/volumes", &list)
	for _, v := range list.Volumes {
		facts := files(v.Mountpoint)
		if len(v.Options) > 0 { // its files are there only while it is mounted, and are those of <bind>
			facts = []string{"options=" + v.Options["o"]}
		}
		for name, value := range v.Labels {
			facts = append(facts, "label="+name+":"+value)
		}
		s.add("volume", d.symbolic(v.Name), facts...)
	}
}

// files describes what is in a directory, without its ballast.
func files(dir string) (facts []string) {
	_ = fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			facts = append(facts, "unreadable="+path)
		case entry.Name() == "ballast":
			return fs.SkipDir
		case !entry.IsDir():
			content, _ := os.ReadFile(filepath.Join(dir, path)) // it shows as empty
			facts = append(facts, "file="+path+":"+strings.Join(strings.Fields(string(content)), ","))
		}
		return nil
	})
	return facts
}
