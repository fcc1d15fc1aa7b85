package inspect

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"strconv"
	"strings"
	"time"
)

// journalArguments leaves out --since: together with --lines, its meaning differs between
// releases of systemd.
func journalArguments(q query) []string {
	args := []string{"--quiet", "--no-pager", "--all", "--output=json", "--output-fields=MESSAGE,SYSLOG_IDENTIFIER,_COMM", "--lines=" + strconv.Itoa(q.lines)}
	for _, unit := range q.Units {
		args = append(args, "--unit="+unit)
	}
	if q.Follow {
		args = append(args, "--follow")
	}
	return args
}

// A journalctlOutput is the output of a running journalctl.
type journalctlOutput struct {
	io.ReadCloser
	cmd    *exec.Cmd
	stderr bytes.Buffer
}

func openJournal(ctx context.Context, q query) (logSource, error) {
	j := &journalctlOutput{cmd: exec.CommandContext(ctx, "journalctl", journalArguments(q)...)}
	j.cmd.Stderr, j.cmd.WaitDelay = &j.stderr, time.Second
	var err error
	j.ReadCloser, err = j.cmd.StdoutPipe()
	if err != nil {
		return logSource{}, err
	}
	if err := j.cmd.Start(); err != nil {
		return logSource{}, fmt.Errorf("cannot read the journal: %w", err)
	}
	return logSource{j, parseJournal}, nil
}

func (j *journalctlOutput) Close() error {
	_ = j.ReadCloser.Close() // which ends a journalctl that follows
	if err := j.cmd.Wait(); err != nil {
		return fmt.Errorf("cannot read the journal: %w: %.200s", err, strings.TrimSpace(j.stderr.String()))
	}
	return nil
}

// A field is text in the Journal JSON Format: a string, a list of bytes if it is not printable, or
// a list of such values if the entry has the field several times.
type field string

func (f *field) UnmarshalJSON(data []byte) error {
	var text string
	if json.Unmarshal(data, &text) == nil {
		*f = field(text)
		return nil
	}
	var raw []byte
	if json.Unmarshal(data, &raw) == nil {
		*f = field(raw)
		return nil
	}
	var several []field
	if err := json.Unmarshal(data, &several); err != nil {
		return err
	}
	*f = cmp.Or(several...)
	return nil
}

func parseJournal(line []byte) entry {
	var e struct {
		Microseconds int64 `json:"__REALTIME_TIMESTAMP,string"`
		Message      field `json:"MESSAGE"`
		Identifier   field `json:"SYSLOG_IDENTIFIER"`
		Command      field `json:"_COMM"`
	}
	if json.Unmarshal(line, &e) != nil {
		return entry{Time: time.Now().UTC(), Source: "noded", Message: "[an entry of the journal is too large or unreadable]"}
	}
	source := string(cmp.Or(e.Identifier, e.Command, "unknown"))
	return entry{Time: time.UnixMicro(e.Microseconds).UTC(), Source: source[:min(len(source), 255)], Message: string(e.Message)}
}
