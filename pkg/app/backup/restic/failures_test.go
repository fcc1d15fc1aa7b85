package restic

import (
	"errors"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/model/errcode"
)

func TestOnlyFilesThatAreGoneMayBeMissing(t *testing.T) {
	var said Complaints
	said.add("error: lstat /backup/data/a: no such file or directory")
	said.add("Warning: at least one source file could not be read")
	require.NoError(t, said.Explain("backup", exitIncomplete))
	said.add("error: read /backup/data/b: input/output error")
	require.ErrorIs(t, said.Explain("backup", exitIncomplete), ErrIncomplete)
}

func TestARepositoryThatFailsDuringARunIsAProblem(t *testing.T) {
	now := time.Now()
	r := runs.Record{Schedule: "0 0 * * *", Began: now, Running: true}
	said := Complaints{OnStall: func(cause string) { r.Stall = cause }}
	for range stallRetries {
		require.Empty(t, r.Problem(r.Schedule, now, now))
		said.add("Save(<lock/1>) returned error, retrying after 1s: connection refused")
	}
	require.Contains(t, r.Problem(r.Schedule, now, now), "keeps trying: connection refused")
	said.add("Save(<lock/1>) operation successful after 4 retries")
	require.Empty(t, r.Problem(r.Schedule, now, now))
}

func TestMissingCredentialsNameTheirVariables(t *testing.T) {
	var said Complaints
	said.add("Fatal: unable to open repository at s3:host/bucket: s3.getCredentials: no credentials found. Use `-o s3.unsafe-anonymous-auth=true` for anonymous authentication")
	require.ErrorContains(t, said.Explain("snapshots", 1), "AWS_ACCESS_KEY_ID")
}

func TestAnUnknownAccessKeyIsNoMissingRepository(t *testing.T) {
	for cause, isMissing := range map[string]bool{
		"Stat: The specified bucket does not exist":                               true,
		"Stat: The AWS Access Key Id you provided does not exist in our records.": false,
	} {
		var retrying, exiting Complaints
		retrying.add("Stat(<config/>) returned error, retrying after 1.2s: " + cause)
		exiting.add("Fatal: unable to open config file: " + cause) // as version 0.14 does
		exiting.add("Is there a repository at the following location?")
		for _, err := range []error{retrying.unreachable(), exiting.Explain("snapshots", 1)} {
			require.Equal(t, isMissing, errors.Is(err, ErrNoRepository), err)
		}
	}
}

func TestErrorsOfFilesInJSON(t *testing.T) {
	var said Complaints
	said.add(`{"message_type":"error","error":{"message":"lstat /backup/a: no such file or directory"},"during":"archival","item":"/backup/a"}`)
	said.add(`{"message_type":"error","error":{"Op":"lstat","Path":"/backup/a","Err":2},"during":"archival","item":"/backup/a"}`)
	said.add(`{"message_type":"error","error":{"message":"parts of /backup/a not found in the repository index; storing the file again"}}`)
	said.add(`{"message_type":"exit_error","code":3,"message":"Warning: at least one source file could not be read"}`)
	require.NoError(t, said.Explain("backup", exitIncomplete))
	said.add(`{"message_type":"error","error":{"message":"read /backup/b: input/output error"},"during":"archival","item":"/backup/b"}`)
	require.ErrorIs(t, said.Explain("backup", exitIncomplete), ErrIncomplete)
	require.ErrorContains(t, said.Explain("backup", exitIncomplete), syscall.EIO.Error())
}

func explain(verb string, code int, stderr string) error {
	var said Complaints
	_, _ = said.Write([]byte(stderr)) // it never fails
	return said.Explain(verb, code)
}

func TestARefusedDeletionIsToldFromAFailedOne(t *testing.T) {
	const undeleted = "\nunable to remove snapshot/85c6330b from the repository"
	for _, refusal := range []string{
		"failed: unexpected HTTP response (403): 403 Forbidden",
		"returned error, retrying after 552ms: blob not removed, server response: 403 Forbidden (403)",
		"failed: client.RemoveObject: Access Denied.",
		`failed: Remove /backups/snapshots/85c6: permission denied`,
	} {
		line := "Remove(<snapshot/85c6330b52>) " + refusal
		require.ErrorIs(t, explain("forget", 0, line+undeleted), ErrAppendOnly, refusal)
		require.ErrorIs(t, explain("forget", 3, line+undeleted), ErrAppendOnly, refusal)
		require.NoError(t, explain("tag", 0, line))
	}
	for _, fault := range []string{"failed: unexpected HTTP response (500)", "returned error, retrying after 403ms: connection refused"} {
		err := explain("forget", 0, "Remove(<snapshot/4034034034>) "+fault+undeleted)
		require.Error(t, err, "restic exits with 0")
		require.NotErrorIs(t, err, ErrAppendOnly, fault)
	}
	require.NoError(t, explain("backup", 0, "Remove(<lock/1>) failed: unexpected HTTP response (403): 403 Forbidden"))
}

func TestExitCodesNeedNoText(t *testing.T) {
	for code, want := range map[int]error{10: ErrNoRepository, 11: ErrLocked, 12: ErrPassword} {
		require.ErrorIs(t, explain("backup", code, "a text of a later version"), want)
	}
}

func TestALockNamesItsHost(t *testing.T) {
	const text = "unable to create lock in backend: repository is already locked exclusively by PID 1 on node1-0123abcd by root (UID 0, GID 0)"
	for code, stderr := range map[int]string{1: text, 11: "a\nb\nc\n" + `{"message_type":"exit_error","code":11,"message":"` + text + `\nlock was created at"}` + "\nd"} {
		locked, isLocked := errors.AsType[*LockedError](explain("backup", code, stderr))
		require.True(t, isLocked, code)
		require.Equal(t, "node1-0123abcd", locked.Host)
	}
}

func TestWordsWithoutAnExitCodeBecomeCodes(t *testing.T) {
	for line, want := range map[string]errcode.Code{
		"unknown flag: --sparse":                UnknownFlag,
		"Fatal: path data/x: not found":         NoSuchPath,
		"Fatal: ciphertext verification failed": errcode.Damaged,
		"Fatal: something else":                 errcode.Other,
	} {
		var c Complaints
		_, err := c.Write([]byte(line))
		require.NoError(t, err)
		require.Equal(t, want, errcode.Of(c.Explain("cat", 1)), line)
	}
}
