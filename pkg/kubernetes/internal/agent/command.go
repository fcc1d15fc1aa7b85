package agent

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// maxCause is how many bytes of a program's complaint go into a report.
const maxCause = 600

// execute returns a program's standard output. Its standard error goes to the journal.
func execute(ctx context.Context, input []byte, program string, args ...string) (string, error) {
	var output, complaint bytes.Buffer
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(input), &output, io.MultiWriter(os.Stderr, &complaint)
	cmd.Env = append(os.Environ(), "PATH="+currentDir+":/usr/bin:/usr/sbin", "HOME=/root")
	cmd.WaitDelay = 5 * time.Second
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("%s: %w: %s", filepath.Base(program), err, cause(complaint.String()))
	}
	return strings.TrimSpace(output.String()), nil
}

// cause returns the end of a complaint on one line, without hints and join tokens: everybody can read reports.
func cause(complaint string) string {
	lines := slices.DeleteFunc(strings.Split(complaint, "\n"), func(line string) bool {
		return line == "" || strings.HasPrefix(line, "To see the stack trace") || strings.Contains(line, "[WARNING ") || strings.Contains(line, "If you know what you are doing")
	})
	lines = slices.Compact(lines) // kubectl repeats itself for each object
	text := strings.Join(strings.Fields(strings.Join(lines[max(0, len(lines)-3):], " ")), " ")
	text = regexp.MustCompile(`\b([a-z0-9]{6})\.[a-z0-9]{16}\b`).ReplaceAllString(text, "$1.[redacted]")
	return strings.ToValidUTF8(text[max(0, len(text)-maxCause):], "")
}

// do is execute without input and output.
func do(ctx context.Context, program string, args ...string) error {
	_, err := execute(ctx, nil, program, args...)
	return err
}

// kubeadm returns the path of the spec's, which an upgrade needs before the node's kubelet changes.
func (r *round) kubeadm() string { return versionDir(r.cluster.Spec.Version) + "/kubeadm" }

// administer runs kubectl as the cluster's administrator.
func administer(ctx context.Context, input []byte, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	_, err := execute(ctx, input, currentDir+"/kubectl", append([]string{"--kubeconfig", adminConfig}, args...)...)
	return err
}
