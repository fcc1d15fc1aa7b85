package observe

import (
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// findRedis looks at the files that a changed Redis has loaded so far, and would load from now on.
func (v observation) findRedis() {
	v.Redis = map[string]state.RedisChange{}
	for _, s := range v.Services {
		if v.Purpose != spec.Trial || !s.Changed {
			continue
		}
		wanted := s.Redis
		if !v.Preview {
			wanted = s.RedisStorage()
		}
		now := v.Definition(s.Name).RedisStorage()
		if wanted == nil || now == nil {
			continue
		}
		places := v.Record.Data[s.Name].Places
		v.Redis[s.Name] = state.RedisChange{Now: redisFiles(*now, places), Wanted: redisFiles(*wanted, v.placesAfter(s, places))}
	}
}

// placesAfter returns the places that a service would have. It keeps its present place at the target of an anonymous volume.
func (v observation) placesAfter(s spec.Service, present []spec.MountedPlace) (places []spec.MountedPlace) {
	for _, m := range s.Mounts {
		if m.Kind == spec.Named {
			places = append(places, m.MountedPlace)
		}
	}
	for _, p := range present {
		if m, _ := s.MountAt(p.Target); m.Kind != spec.Named || m.Target == "" || v.Record.IsAdopted(p) {
			places = append(places, p)
		}
	}
	return places
}

func redisFiles(storage project.RedisStorage, places []spec.MountedPlace) state.RedisFiles {
	files := state.RedisFiles{RedisStorage: storage, SnapshotOnNode: onNode(storage.Snapshot, places)}
	loaded := []string{files.SnapshotOnNode}
	if storage.AppendOnly {
		dir, name := onNode(storage.LogDir, places), path.Base(storage.Log)
		files.LogOnNode, loaded = path.Join(dir, name), []string{onNode(storage.Log, places)}
		entries, _ := os.ReadDir(dir) // version 6 has none
		for _, entry := range entries {
			if strings.HasPrefix(entry.Name(), name+".") {
				loaded = append(loaded, filepath.Join(dir, entry.Name()))
			}
		}
	}
	for _, name := range loaded {
		if info, err := os.Lstat(name); err == nil && info.ModTime().After(files.Written) {
			files.Written = info.ModTime()
		}
	}
	return files
}

// onNode returns "" for a path of a container that is in none of its places. Of two places at one target, the later counts.
func onNode(name string, places []spec.MountedPlace) (found string) {
	deepest := ""
	for _, p := range places {
		if rest, isBelow := spec.Below(p.Target, name); isBelow && len(p.Target) >= len(deepest) {
			deepest, found = p.Target, path.Join(p.Path, rest)
		}
	}
	return found
}
