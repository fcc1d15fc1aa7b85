// Package restic says what the output and the exit codes of restic mean. It runs nothing, so a node and the workstation share it.
package restic

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"

	"github.com/corebox-os/corebox/pkg/model/errcode"
)

// The exit codes of restic. Versions before 0.17 have only the first.
const (
	exitIncomplete   = 3 // it has saved a snapshot without some files
	exitNoRepository = 10
	exitLocked       = 11
	exitPassword     = 12
)

// The failures that callers tell apart.
var (
	ErrNoRepository = errors.New("the repository does not exist")
	ErrPassword     = errors.New("the password does not open the repository")
	ErrLocked       = errors.New("another program has locked the repository; its lock expires 30 minutes after that has died")
	ErrDamaged      = errcode.Damaged.Mark(errors.New("the repository is damaged; 'restic check --read-data' says how to repair it"))
	ErrIncomplete   = errors.New("some files could not be read")
	// ErrInconsistent is the verdict of a check that has run.
	ErrInconsistent = errors.New("restic has found errors")
	// ErrAppendOnly is no fault: such a destination keeps an intruder from deleting the backups.
	ErrAppendOnly = errors.New("the destination refuses to delete files")
	// ErrNoConfig is from `restic init`, after an earlier one was interrupted, or the repository has lost that file.
	ErrNoConfig = errors.New("the repository has files, but no file config")
)

// The failures for which restic has only words. They stay on the node.
const (
	UnknownFlag errcode.Code = "restic-unknown-flag" // this version lacks an option
	NoSuchPath  errcode.Code = "restic-no-such-path" // in a snapshot
)

// ErrorOfCode returns nil unless an exit code says by itself what has failed.
func ErrorOfCode(code int) error {
	return map[int]error{exitNoRepository: ErrNoRepository, exitLocked: ErrLocked, exitPassword: ErrPassword}[code]
}

// stallRetries is how many retries in a row are more than a passing fault.
const stallRetries = 4

// Complaints are what restic has written to its standard error.
type Complaints struct {
	// OnStall, if set, hears why restic keeps trying, and "" when that is over.
	OnStall func(cause string)

	// OnRetry, if set, hears why restic tries again for the first time.
	OnRetry func(cause string)
	// GiveUp, if set, must stop restic, which would otherwise try again for 15 minutes. It is called after MaxRetries,
	// unless that is 0, and at once with ErrAppendOnly.
	GiveUp     func(error)
	MaxRetries int

	// HasIgnored says that restic has left out a snapshot that it cannot read.
	HasIgnored bool

	line      []byte // that has not ended
	retries   int
	cause     string // of the last retry
	isRefused bool   // the destination has refused to delete a file
	first     []string
	last      string
	inARow    int    // retries since the last success
	hasUnread bool   // a file that still exists
	undeleted string // the line about a snapshot that has stayed
	lostPack  string // the line about a pack that is missing or cut short
	lockHost  string
}

// EndStall must follow the end of restic.
func (c *Complaints) EndStall() {
	if c.inARow >= stallRetries && c.OnStall != nil {
		c.OnStall("")
	}
	c.inARow = 0
}

// Write takes restic's standard error. It cuts long lines short, and never fails.
func (c *Complaints) Write(p []byte) (int, error) {
	const longest = 2000
	for _, b := range p {
		if b == '\n' {
			c.endLine()
		} else if len(c.line) < longest {
			c.line = append(c.line, b)
		}
	}
	return len(p), nil
}

func (c *Complaints) endLine() {
	line := strings.TrimSpace(string(c.line))
	c.line = c.line[:0]
	if line != "" {
		c.add(line)
	}
}

func (c *Complaints) noteRetry(cause string) {
	c.cause = cause
	c.retries++
	c.inARow++
	if c.inARow == stallRetries && c.OnStall != nil {
		c.OnStall(cause)
	}
	switch {
	case c.GiveUp != nil && c.isRefused:
		c.GiveUp(ErrAppendOnly)
	case c.GiveUp != nil && c.retries == c.MaxRetries:
		c.GiveUp(c.unreachable())
	case c.OnRetry != nil && c.retries == 1:
		c.OnRetry(cause)
	}
}

func (c *Complaints) add(line string) {
	line = WithoutLogins(plainText(line))
	c.recognise(line)
	if _, rest, found := strings.Cut(line, "returned error, retrying after "); found {
		_, cause, _ := strings.Cut(rest, ": ")
		c.noteRetry(cause)
		return
	}
	hasRecovered := strings.Contains(line, "operation successful after")
	if hasRecovered {
		c.EndStall()
	}
	isReread := strings.HasSuffix(line, "storing the file again") // whose parts the parent snapshot has lost
	isHarmless := strings.HasSuffix(line, "no such file or directory") || isReread || strings.HasPrefix(line, "Warning: at least one") || hasRecovered
	c.hasUnread = c.hasUnread || !isHarmless
	if len(c.first) < 3 {
		c.first = append(c.first, line)
	} else {
		c.last = line
	}
}

// recognise notes what may stand anywhere among many lines.
func (c *Complaints) recognise(line string) {
	has := func(text string) bool { return strings.Contains(line, text) }
	switch {
	case has("Remove(<") && !has("Remove(<lock/"):
		c.isRefused = c.isRefused || isRefusal(line)
	case strings.HasPrefix(line, "unable to remove "):
		c.undeleted = line
	case strings.HasPrefix(line, "pack ") && (has(": does not exist") || has(": unexpected file size")):
		c.lostPack = line
	case has("failed to load snapshot"):
		c.HasIgnored = true
	case has("already locked"):
		_, holder, _ := strings.Cut(line, " by PID ")
		_, holder, _ = strings.Cut(holder, " on ")
		c.lockHost, _, _ = strings.Cut(holder, " ")
	}
}

// isRefusal knows the words of HTTP servers, of S3 and its kin, and of file systems.
func isRefusal(line string) bool {
	refusals := []string{"forbidden", "(403)", " 403", "denied", "unauthorized", "not authorized", "not permitted", "not allowed", "worm protected", "object lock", "immutab"}
	_, cause, _ := strings.Cut(strings.ToLower(line), ">)")
	_, cause, _ = strings.Cut(cause, ": ") // after the delay of a retry, which is a number too
	return slices.ContainsFunc(refusals, func(word string) bool { return strings.Contains(cause, word) })
}

// plainText returns the message in a line that may be JSON.
func plainText(line string) string {
	var structured struct {
		Message, Item string
		Error         struct {
			Message string
			Err     syscall.Errno // in its place before version 0.17
		}
	}
	if json.Unmarshal([]byte(line), &structured) != nil {
		return line
	}
	text := cmp.Or(structured.Message, structured.Error.Message)
	if text == "" && structured.Error.Err != 0 {
		text = structured.Item + ": " + structured.Error.Err.Error()
	}
	return strings.Join(strings.Fields(cmp.Or(text, line)), " ")
}

// isAboutAbsence reports whether a message of restic says that a file or a bucket is missing.
func isAboutAbsence(text string) bool {
	isAboutKey := strings.Contains(text, "does not exist in our records") // S3's InvalidAccessKeyId
	return strings.Contains(text, "does not exist") && !isAboutKey
}

// unreachable is the error of a run that was given up for its retries.
func (c *Complaints) unreachable() error {
	if isAboutAbsence(c.cause) { // of its bucket
		return fmt.Errorf("%w: %s", ErrNoRepository, c.cause)
	}
	return fmt.Errorf("cannot reach the repository: %s", c.cause)
}

// LostPack returns nil unless `restic check` has missed a file with data so far.
func (c *Complaints) LostPack() error {
	if c.lostPack == "" {
		return nil
	}
	return fmt.Errorf("%w: %s", ErrInconsistent, c.lostPack)
}

// Explain returns the result of a run that has ended by itself. It takes restic's command.
func (c *Complaints) Explain(verb string, code int) error {
	c.endLine()
	text := strings.TrimSpace(strings.ReplaceAll(strings.Join(c.first, " ")+" "+c.last, "Fatal: ", ""))
	text, _, lacksConfig := strings.Cut(text, " Is there a repository at")
	switch {
	case c.isRefused && verb == "tag": // it has saved the snapshot with the new tags beside the old one
		return nil
	case c.isRefused:
		return ErrAppendOnly
	case c.undeleted != "" && verb == "forget": // at which version 0.18 exits with 0
		return fmt.Errorf("restic cannot delete a snapshot: %s", text)
	case code == 0, code == exitIncomplete && verb == "backup" && !c.hasUnread: // files come and go in a live backup
		return nil
	case code == exitIncomplete && verb == "backup":
		return fmt.Errorf("%w: %s", ErrIncomplete, text)
	case code == exitLocked, strings.Contains(text, "already locked"):
		return &LockedError{Host: c.lockHost, text: text}
	case ErrorOfCode(code) != nil:
		return ErrorOfCode(code)
	case strings.Contains(text, "wrong password"):
		return ErrPassword
	case verb == "init" && strings.Contains(text, "repository already contains"):
		return ErrNoConfig
	case c.lostPack != "":
		return c.LostPack()
	case verb == "check" && strings.Contains(text, "repository contains errors"):
		return fmt.Errorf("%w: %s", ErrInconsistent, text)
	case strings.Contains(text, "s3.getCredentials: no credentials found"): // restic has no exit code for that, and advises an option of its own
		return errors.New("S3 needs the variables AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY; give them with --env, or in a service's backup.environment")
	case strings.Contains(text, "ciphertext verification failed"), strings.Contains(text, "invalid data returned"), strings.Contains(text, "not found in repository"):
		return fmt.Errorf("%w: %s", ErrDamaged, text)
	case lacksConfig && (isAboutAbsence(text) || strings.Contains(text, "no such file")):
		return ErrNoRepository
	}
	err := fmt.Errorf("restic %s has exited with code %d: %s", verb, code, text)
	switch {
	case strings.Contains(text, "unknown flag: "):
		return UnknownFlag.Mark(err)
	case strings.HasSuffix(text, ": not found"):
		return NoSuchPath.Mark(err)
	}
	return err
}
