package openssh

import (
	"io"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]Target{
		"prod_1":                    {Host: "prod_1"},
		"ssh://core@a.example:2222": {User: "core", Host: "a.example", Port: "2222"},
		"me@corp@2001:db8::1":       {User: "me@corp", Host: "2001:db8::1"},
		"[2001:db8::1]:22":          {Host: "2001:db8::1", Port: "22"},
	} {
		got, err := Parse(text)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	for _, text := range []string{"", "ssh://", "@a", "-V", "-l@a", "a b", "a;b", "a:0", "a:65536", "a:x", "me:secret@a", "https://a", "a/b", "a\n"} {
		_, err := Parse(text)
		require.ErrorContains(t, err, "invalid address", text)
	}
}

func FuzzParse(f *testing.F) {
	f.Add("core@[2001:db8::]")
	f.Add("ssh://a:22")
	f.Fuzz(func(t *testing.T, text string) {
		if target, err := Parse(text); err == nil {
			again, err := Parse(target.String())
			require.NoError(t, err)
			require.Equal(t, target, again)
		}
	})
}

// useLocalShell replaces ssh with a script that joins the words for a shell, as a server does.
func useLocalShell(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(dir+"/ssh", []byte("#!/bin/sh\nwhile [ \"$1\" != -- ]; do shift; done; shift 2; exec sh -c \"$*\"\n"), 0o755))
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
}

func TestWordsArriveUnchanged(t *testing.T) {
	useLocalShell(t)
	words := []string{"", "a b", "it's", "$HOME", "*", "~", "a\nb", `\`}
	out, err := Target{Host: "a"}.Output(t.Context(), nil, append([]string{"printf", "%s|"}, words...)...)
	require.NoError(t, err)
	require.Equal(t, strings.Join(words, "|")+"|", string(out))
}

func TestOutputIsBounded(t *testing.T) {
	useLocalShell(t)
	_, err := Target{Host: "a"}.Output(t.Context(), nil, "head", "-c", "5000000", "/dev/zero")
	require.ErrorContains(t, err, "more than 4 MiB")
	_, err = Target{Host: "a"}.Output(t.Context(), nil, "sh", "-c", "exec >&2; head -c 5000000 /dev/zero; echo the cause; false")
	require.EqualError(t, err, "the cause (exit status 1)")
}

func TestStream(t *testing.T) {
	useLocalShell(t)
	conn, err := Target{Host: "a"}.Stream(nil, "ready", "sh", "-c", `read early; printf "welcome\nready\n$early"`)
	require.NoError(t, err)
	_, err = io.WriteString(conn, "data\n") // before the greeting
	require.NoError(t, err)
	require.NoError(t, conn.Await(t.Context()))
	data, err := io.ReadAll(conn)
	require.NoError(t, err)
	require.Equal(t, "data", string(data))
	require.NoError(t, conn.Close())

	conn, err = Target{Host: "a"}.Stream(nil, "ready", "sh", "-c", "echo no way >&2; exit 255")
	require.NoError(t, err)
	require.EqualError(t, conn.Await(t.Context()), "no way (exit status 255)")
	t.Setenv("PATH", t.TempDir())
	_, err = Target{Host: "a"}.Stream(nil, "ready", "true")
	require.ErrorContains(t, err, "install OpenSSH")
}
