package repository_test

import (
	"context"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/backuptest"
	"github.com/corebox-os/corebox/pkg/app/backup/restic"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
)

type result = backuptest.Result

func TestTheCheckOfTheFilesEndsBeforeTheSnapshots(t *testing.T) {
	const stdout = "load indexes\ncheck all packs\ncheck snapshots, trees and blobs"
	for stderr, want := range map[string]error{
		"signal interrupt received, cleaning up":                  nil,
		"pack 9c9f6f44: does not exist":                           restic.ErrInconsistent,
		"pack 9c9f6f44: unexpected file size: got 1, expected 20": restic.ErrInconsistent,
	} {
		r, _ := backuptest.NewScripted(t, func(_, _ string) result { return result{Stdout: stdout, Stderr: stderr, Code: 130} })
		require.ErrorIs(t, r.CheckFiles(t.Context()), want, stderr)
	}
}

func TestOnlyTheVerdictOfACheckCutsSnapshots(t *testing.T) {
	for stderr, want := range map[string]string{"Fatal: repository contains errors": "check repair check", "Fatal: connection refused": "check"} {
		r, script := backuptest.NewScripted(t, func(command, _ string) result {
			if strings.HasPrefix(command, "check") {
				return result{Stderr: stderr, Code: 1}
			}
			return result{}
		})
		require.Error(t, r.CheckAfterRepair(t.Context()))
		require.Equal(t, want, script.Verbs())
		require.Equal(t, want != "check", strings.Contains(strings.Join(script.Calls, "\n"), "have lost files for good"))
	}
}

func TestOnlyTheLockOfALostNodeIsRemoved(t *testing.T) {
	for holder, isLost := range map[string]bool{restic.Hostname("old", "n1", "shop"): true, restic.Hostname("ours", "n2", "shop"): false} {
		synctest.Test(t, func(t *testing.T) {
			isLocked := true
			r, _ := backuptest.NewScripted(t, func(command, hostname string) result {
				isLocked = isLocked && (command != "unlock" || hostname != holder)
				if command == "unlock" || !isLocked {
					return result{}
				}
				return result{Stderr: "repository is already locked by PID 1 on " + holder + " by root (UID 0, GID 0)", Code: 11}
			})
			r.Census = func(context.Context) (restic.Census, error) {
				return restic.Census{Cluster: "ours", Members: []string{"n1", "n2"}, Replaced: []string{"old"}}, nil
			}
			err := r.Do(t.Context(), "tag")
			require.Equal(t, !isLost, isLocked)
			require.Equal(t, isLost, err == nil, err)
		})
	}
}

func TestALockStaysWithoutACensus(t *testing.T) {
	holder := restic.Hostname("old", "n1", "shop")
	for _, hasCensus := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			r, script := backuptest.NewScripted(t, func(command, hostname string) result {
				require.NotEqual(t, holder, hostname)
				if command == "unlock" {
					return result{}
				}
				return result{Stderr: "repository is already locked by PID 1 on " + holder + " by root (UID 0, GID 0)", Code: 11}
			})
			if hasCensus {
				r.Census = func(context.Context) (restic.Census, error) { return restic.Census{}, context.DeadlineExceeded }
			}
			require.ErrorIs(t, r.Do(t.Context(), "tag"), restic.ErrLocked)
			require.Equal(t, hasCensus, strings.Contains(strings.Join(script.Calls, "\n"), "cannot tell whether"))
		})
	}
}

func TestAnInterruptedInitIsRepeated(t *testing.T) {
	for files, isCreated := range map[string]bool{"keys/1": true, "keys/1 snapshots/2": false} {
		synctest.Test(t, func(t *testing.T) {
			dir := t.TempDir()
			fsynctest.Write(t, dir, files)
			r, _ := backuptest.NewScripted(t, func(_, _ string) result {
				if fsynctest.Files(t, dir) != "none" {
					return result{Stderr: "Fatal: create key in repository at /repository failed: repository already contains keys", Code: 1}
				}
				return result{}
			})
			r.Settings.Repository = dir
			err := r.Create(t.Context())
			if isCreated {
				require.NoError(t, err)
				return
			}
			require.ErrorContains(t, err, "put that file back")
			require.Equal(t, files, fsynctest.Files(t, dir))
		})
	}
}

func TestOnlyTheNodeThatMakesTheDirectoryRunsAnInit(t *testing.T) {
	for other, wantsInit := range map[string]bool{"is absent": true, "finishes": false, "has died": true} {
		synctest.Test(t, func(t *testing.T) {
			dir := t.TempDir() + "/shop"
			if other != "is absent" {
				require.NoError(t, os.Mkdir(dir, 0o700))
			}
			if other == "finishes" {
				time.AfterFunc(5*time.Second, func() { fsynctest.Write(t, dir, "config") })
			}
			r, script := backuptest.NewScripted(t, func(_, _ string) result { return result{} })
			r.Settings.Repository, r.Settings.IsInherited = dir, true
			require.NoError(t, r.Create(t.Context()))
			require.Equal(t, wantsInit, len(script.Calls) > 0, "the other node "+other)
		})
	}
}

func TestAListingSaysThatItLacksADamagedSnapshot(t *testing.T) {
	r, script := backuptest.NewScripted(t, func(_, _ string) result {
		return result{Stdout: "[]", Stderr: `Ignoring "9c9f6f44": failed to load snapshot 9c9f6f44: invalid data returned`}
	})
	_, err := r.Snapshots(t.Context())
	require.NoError(t, err)
	require.Contains(t, strings.Join(script.Calls, "\n"), "has a damaged snapshot")
}
