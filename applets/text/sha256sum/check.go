package sha256sum

import (
	"encoding/hex"
	"fmt"
	"os"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// check compares files with the digests that lists hold.
func (r *run) check(lists []string) error {
	lines, bad, differ, unread, checked := 0, 0, 0, 0, 0
	err := r.call.EachLine(lists, '\n', func(line []byte) error {
		lines++
		want, name, ok := r.parse(strings.TrimRight(string(line), "\r\n"))
		if !ok {
			if bad++; r.warn {
				r.call.Warn(fmt.Errorf("line %d is not a valid %s checksum line", lines, r.tag))
			}
			return nil
		}
		got, err := r.digestOf(name)
		switch {
		case err != nil && os.IsNotExist(err) && r.ignoreMissing:
		case err != nil:
			unread++
			r.call.Warn(cli.Cannot("read", name, err))
			r.print(name, "FAILED open or read", true)
		case got != want:
			differ++
			r.print(name, "FAILED", true)
		default:
			checked++
			r.print(name, "OK", false)
		}
		return nil
	})
	if err != nil {
		return err
	}
	warn := func(n int, text string) {
		if n > 0 && !r.status {
			r.call.Warn(fmt.Errorf(text, n))
		}
	}
	if bad == lines || checked+differ+unread == 0 {
		return fmt.Errorf("no file was verified: no valid line names an existing file")
	}
	warn(bad, "%d lines are improperly formatted")
	warn(unread, "cannot read %d of the files")
	warn(differ, "%d files do NOT match their digest")
	if differ == 0 && unread == 0 && !(r.strict && bad > 0) {
		return cli.Exit(cli.ExitOK)
	}
	return cli.Exit(cli.ExitFailure)
}

func (r *run) print(name, result string, wrong bool) {
	if !r.status && (wrong || !r.quiet) {
		fmt.Fprintf(r.call.Out, "%s: %s\n", name, result)
	}
}

func (r *run) digestOf(name string) (string, error) {
	if name == "-" {
		return r.digest(r.call.In)
	}
	f, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer f.Close()
	return r.digest(f)
}

// parse reads "digest  name", "digest *name" and "SHA256 (name) = digest".
func (r *run) parse(line string) (digest, name string, ok bool) {
	line, escaped := strings.CutPrefix(line, `\`)
	if rest, tagged := strings.CutPrefix(line, r.tag+" ("); tagged {
		i := strings.LastIndex(rest, ") = ")
		if i < 0 {
			return "", "", false
		}
		name, digest = rest[:i], rest[i+4:]
	} else {
		digest, name, ok = strings.Cut(line, " ")
		if !ok || name == "" {
			return "", "", false
		}
		if name[0] == ' ' || name[0] == '*' {
			name = name[1:]
		}
	}
	if escaped {
		name = strings.NewReplacer(`\\`, `\`, `\n`, "\n").Replace(name)
	}
	digest = strings.ToLower(digest)
	sum, err := hex.DecodeString(digest)
	return digest, name, err == nil && len(sum) == r.create().Size() && name != ""
}
