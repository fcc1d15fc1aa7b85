//go:build full

package application

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// plainRestic runs on the workstation, as the reference says.
func (w *writtenWorld) plainRestic(args ...string) []byte {
	settings, err := w.commandIn(w.dir, "appctl", "backups", "--show-password").Output()
	w.Check(err)
	words := []string{"-c", string(settings) + "\nexec \"$@\"", "sh", w.conda("restic=0.20.0") + "/bin/restic", "--no-cache", "--no-lock", "--quiet"}
	cmd := exec.Command("sh", append(words, args...)...)
	cmd.Env, cmd.Stderr = []string{"HOME=" + w.Dir}, w.T.Output()
	output, err := cmd.Output()
	w.Check(err)
	return output
}

// checkNewSnapshots returns how many snapshots appctl lists for the first time, without those that it calls incomplete.
// Each must have a state that has existed since the step's backup began.
func (w *writtenWorld) checkNewSnapshots() (added int, err error) {
	output, err := w.commandIn(w.dir, "appctl", "snapshots", "-o", "json").Output()
	if err != nil {
		return 0, sequence.Violated("no list of snapshots", err.Error())
	}
	var listed []struct {
		ID, Original string
		Tags         []string
	}
	w.Check(json.Unmarshal(output, &listed))
	for _, s := range listed {
		if earlier, isRetagged := w.snapshots[s.Original]; isRetagged {
			w.snapshots[s.ID] = earlier
			delete(w.snapshots, s.Original)
		}
		if _, isKnown := w.snapshots[s.ID]; isKnown || slices.Contains(s.Tags, "state=incomplete") {
			continue
		}
		target := w.Dir + "/restored"
		w.plainRestic("restore", s.ID, "--target", target)
		found, err := stateIn(target + "/backup/data")
		w.Check(err)
		w.Check(os.RemoveAll(target))
		if err := w.files.find(found); err != nil {
			return 0, sequence.Violated("state that never existed", fmt.Sprintf("snapshot %.8s: %v", s.ID, err))
		}
		w.snapshots[s.ID] = found
		added++
	}
	return added, nil
}

// checkLeftovers knows a copy of the data by the steady writer's directory.
func (w *writtenWorld) checkLeftovers() error {
	n := w.Nodes[0]
	if containers := n.Run("docker ps -a --format '{{.Names}} {{.State}}'"); containers != "shop-writer-1 running" {
		return fmt.Errorf("the containers are %q", containers)
	}
	if now := w.mountPoints(); now != w.mounts {
		return fmt.Errorf("the mounts were:\n%s\nand are:\n%s", w.mounts, now)
	}
	return filepath.WalkDir(n.Dir+"/var/lib", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case path == w.volume:
			return fs.SkipDir
		case entry.Name() == busyDir, strings.HasPrefix(entry.Name(), ".corebox-staging"):
			return fmt.Errorf("%s exists", path)
		}
		return nil
	})
}

func (w *writtenWorld) mountPoints() string {
	var points []string
	for line := range strings.Lines(w.Read(fmt.Sprintf("/proc/%d/mounts", w.Nodes[0].Pid()))) {
		points = append(points, strings.Fields(line)[1])
	}
	return strings.Join(points, "\n")
}

// Finish restores one of the snapshots, and then backs up what that has brought.
func (w *writtenWorld) Finish() error {
	if err := w.backUp(&disturbedBackup{verb: "backup"}); err != nil { // it must have what the last step has changed
		return err
	}
	id := pickOne(w.files.random, slices.Sorted(maps.Keys(w.snapshots))...)
	for _, args := range [][]string{{"appctl", "restore", "--yes", "--snapshot", id}, {"appctl", "backup", "--accept-size"}} {
		if output, err := w.commandIn(w.dir, args...).CombinedOutput(); err != nil {
			return sequence.Violated("failed "+args[1], string(output))
		}
	}
	found, err := stateIn(w.volume)
	w.Check(err)
	w.files.states = []treeState{w.snapshots[id]}
	if err := w.files.find(found); err != nil {
		return sequence.Violated("wrong restore", err.Error())
	}
	_, err = w.checkNewSnapshots()
	return err
}

// processWith returns the directory in /proc of one of the node's processes, or "".
func (w *writtenWorld) processWith(matches func(process string) bool) string {
	processes, _ := filepath.Glob("/proc/[0-9]*") // the pattern is valid
	for _, process := range processes {
		cgroups, _ := os.ReadFile(process + "/cgroup") // it may have exited
		if w.cgroup != "" && strings.Contains(string(cgroups), w.cgroup) && matches(process) {
			return process
		}
	}
	return ""
}

func openFilesOf(process string) (paths []string) {
	links, _ := filepath.Glob(process + "/fd/*") // the pattern is valid
	for _, link := range links {
		path, _ := os.Readlink(link) // it may have been closed
		paths = append(paths, path)
	}
	return paths
}

// awaitOpenBallast returns the last file of the ballast that restic has open, or "" if it has none.
func awaitOpenBallast(restic string) (file string) {
	_ = eventuallyWithin(time.Second, "", func() error { // then it has read all of them
		for _, path := range openFilesOf(restic) {
			if _, base, isBallast := strings.Cut(path, "/"+ballastDir+"/"); isBallast {
				file = max(file, ballastDir+"/"+base)
			}
		}
		if file == "" {
			return fs.ErrNotExist
		}
		return nil
	})
	return file
}

// wasFirstReadAfter reports whether a file of a directory was read in place: a copy in or before the pause would have
// set its access time earlier, and with relatime only the first read does.
func wasFirstReadAfter(instant time.Time, dir string) bool {
	files, _ := filepath.Glob(dir + "/*") // the pattern is valid
	return slices.ContainsFunc(files, func(file string) bool {
		var info unix.Stat_t
		return unix.Stat(file, &info) == nil && time.Unix(info.Atim.Unix()).After(instant)
	})
}
