package sshkeygen

import (
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/login/authorized"
)

// matchLine reports whether a line of known_hosts is for a host, and returns its marker, such as @revoked. See sshd(8).
func matchLine(line, host string) (marker string, matches bool) {
	fields := strings.Fields(line)
	if len(fields) > 0 && strings.HasPrefix(fields[0], "@") {
		marker, fields = fields[0], fields[1:]
	}
	if len(fields) < 3 || strings.HasPrefix(fields[0], "#") {
		return "", false
	}
	host = strings.ToLower(host)
	if hashed, ok := strings.CutPrefix(fields[0], "|1|"); ok {
		return marker, matchHashed(hashed, host)
	}
	for pattern := range strings.SplitSeq(strings.ToLower(fields[0]), ",") {
		pattern, isNegated := strings.CutPrefix(pattern, "!")
		if !authorized.MatchName(pattern, host) {
			continue
		}
		if isNegated {
			return marker, false
		}
		matches = true
	}
	return marker, matches
}

func matchHashed(hashed, host string) bool {
	encodedSalt, want, _ := strings.Cut(hashed, "|")
	salt, err := base64.StdEncoding.DecodeString(encodedSalt)
	mac := hmac.New(sha1.New, salt)
	mac.Write([]byte(host))
	return err == nil && base64.StdEncoding.EncodeToString(mac.Sum(nil)) == want
}

// findHost exits with 1, and prints nothing, if the host is unknown.
func (t *tool) findHost(host string) error {
	file := t.fileOr("known_hosts")
	text, err := os.ReadFile(file)
	if err != nil {
		return cli.Cannot("read", file, err)
	}
	isFound := false
	for i, line := range strings.Split(string(text), "\n") {
		marker, matches := matchLine(line, host)
		if !matches {
			continue
		}
		isFound = true
		if !t.quiet { // the final flush reports an error
			_, _ = fmt.Fprintf(t.Out, "# Host %s found: line %d %s\n", host, i+1, map[string]string{"@cert-authority": "CA", "@revoked": "REVOKED"}[marker])
		}
		_, _ = fmt.Fprintln(t.Out, line)
	}
	if !isFound {
		t.Fail()
	}
	return nil
}

// removeHost keeps the lines of CAs and of revoked keys, and the earlier file as FILE.old.
func (t *tool) removeHost(host string) error {
	file, err := filepath.EvalSymlinks(t.fileOr("known_hosts"))
	if err != nil {
		return err
	}
	info, err := os.Stat(file)
	if err != nil {
		return err
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	kept := strings.Join(slices.DeleteFunc(slices.Collect(strings.Lines(string(text))), func(line string) bool {
		marker, matches := matchLine(line, host)
		return matches && marker == ""
	}), "")
	if kept == string(text) {
		_, err := fmt.Fprintf(t.Err, "Host %s not found in %s\n", host, file)
		return err
	}
	if err := atomicfile.Write(file+".old", text, info.Mode().Perm()); err != nil {
		return cli.Cannot("write", file+".old", err)
	}
	if err := os.WriteFile(file, []byte(kept), 0); err != nil { // in the same file, which keeps its owner and its bind mounts
		return cli.Cannot("write", file, err)
	}
	if !t.quiet {
		_, err = fmt.Fprintf(t.Out, "%s updated.\nOriginal contents retained as %[1]s.old\n", file)
	}
	return err
}
