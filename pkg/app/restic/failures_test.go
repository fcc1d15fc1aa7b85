package restic

import (
	"errors"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/runs"
)

func TestOnlyFilesThatAreGoneMayBeMissing(t *testing.T) {
	var said Complaints
	said.Add("error: lstat /backup/data/a: no such file or directory")
	said.Add("Warning: at least one source file could not be read")
	require.NoError(t, said.Explain("backup", exitIncomplete))
	said.Add("error: read /backup/data/b: input/output error")
	require.ErrorIs(t, said.Explain("backup", exitIncomplete), ErrIncomplete)
}

func TestARepositoryThatFailsDuringARunIsAProblem(t *testing.T) {
	now := time.Now()
	r := runs.Record{Schedule: "0 0 * * *", Began: now, Running: true}
	said := Complaints{OnStall: func(cause string) { r.Stall = cause }}
	for range stallRetries {
		require.Empty(t, r.Problem(r.Schedule, now, now))
		said.Add("Save(<lock/1>) returned error, retrying after 1s: connection refused")
	}
	require.Contains(t, r.Problem(r.Schedule, now, now), "keeps trying: connection refused")
	said.Add("Save(<lock/1>) operation successful after 4 retries")
	require.Empty(t, r.Problem(r.Schedule, now, now))
}

func TestMissingCredentialsNameTheirVariables(t *testing.T) {
	var said Complaints
	said.Add("Fatal: unable to open repository at s3:host/bucket: s3.getCredentials: no credentials found. Use `-o s3.unsafe-anonymous-auth=true` for anonymous authentication")
	require.ErrorContains(t, said.Explain("snapshots", 1), "AWS_ACCESS_KEY_ID")
}

func TestAnUnknownAccessKeyIsNoMissingRepository(t *testing.T) {
	for cause, isMissing := range map[string]bool{
		"Stat: The specified bucket does not exist":                               true,
		"Stat: The AWS Access Key Id you provided does not exist in our records.": false,
	} {
		var retrying, exiting Complaints
		retrying.Add("Stat(<config/>) returned error, retrying after 1.2s: " + cause)
		exiting.Add("Fatal: unable to open config file: " + cause) // as version 0.14 does
		exiting.Add("Is there a repository at the following location?")
		for _, err := range []error{retrying.Unreachable(), exiting.Explain("snapshots", 1)} {
			require.Equal(t, isMissing, errors.Is(err, ErrNoRepository), err)
		}
	}
}

func TestErrorsOfFilesInJSON(t *testing.T) {
	var said Complaints
	said.Add(`{"message_type":"error","error":{"message":"lstat /backup/a: no such file or directory"},"during":"archival","item":"/backup/a"}`)
	said.Add(`{"message_type":"error","error":{"Op":"lstat","Path":"/backup/a","Err":2},"during":"archival","item":"/backup/a"}`)
	said.Add(`{"message_type":"error","error":{"message":"parts of /backup/a not found in the repository index; storing the file again"}}`)
	said.Add(`{"message_type":"exit_error","code":3,"message":"Warning: at least one source file could not be read"}`)
	require.NoError(t, said.Explain("backup", exitIncomplete))
	said.Add(`{"message_type":"error","error":{"message":"read /backup/b: input/output error"},"during":"archival","item":"/backup/b"}`)
	require.ErrorIs(t, said.Explain("backup", exitIncomplete), ErrIncomplete)
	require.ErrorContains(t, said.Explain("backup", exitIncomplete), syscall.EIO.Error())
}
