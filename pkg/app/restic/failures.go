// Package restic says what the output and the exit codes of restic mean. It runs nothing, so a node and the workstation share it.
package restic

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"syscall"
)

// CheckRESTURL keeps a URL from restic if that would print it, or parts of it, with its password.
func CheckRESTURL(repository string) error {
	address, isREST := strings.CutPrefix(repository, "rest:")
	if !isREST || !strings.Contains(address, "@") {
		return nil
	}
	if parsed, err := url.Parse(address); err != nil || !strings.HasPrefix(address[len(parsed.Scheme):], "://") {
		return errors.New("the repository's URL is invalid; use rest:https://USER:PASSWORD@HOST/PATH, and percent-encode special characters in the password, such as %2F for /")
	}
	return nil
}

var logins = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`://\S*@`) })

// WithoutLogins is for a URL that passes CheckRESTURL because its password looks like a port and a path, as 123/abc does.
func WithoutLogins(text string) string { return logins().ReplaceAllString(text, "://***@") }

// exitIncomplete is restic's exit code when it has saved a snapshot without some files.
const exitIncomplete = 3

// The failures that callers tell apart. Older versions of restic have no exit codes for them.
var (
	ErrNoRepository = errors.New("the repository does not exist")
	ErrPassword     = errors.New("the password does not open the repository")
	ErrLocked       = errors.New("another program has locked the repository; its lock expires 30 minutes after that has died")
	ErrDamaged      = errors.New("the repository is damaged; 'restic check --read-data' says how to repair it")
	ErrIncomplete   = errors.New("some files could not be read")
)

// stallRetries is how many retries in a row are more than a passing fault.
const stallRetries = 4

// Complaints are what restic has written to its standard error.
type Complaints struct {
	first     []string
	last      string
	Retries   int
	Cause     string // of the last retry
	hasUnread bool   // a file that still exists
	inARow    int    // retries since the last success
	OnStall   func(cause string)
}

func (c *Complaints) EndStall() {
	if c.inARow >= stallRetries && c.OnStall != nil {
		c.OnStall("")
	}
	c.inARow = 0
}

func (c *Complaints) Add(line string) (isRetry bool) {
	line = plainText(line)
	if _, rest, found := strings.Cut(line, "returned error, retrying after "); found {
		_, c.Cause, _ = strings.Cut(rest, ": ")
		c.Retries++
		c.inARow++
		if c.inARow == stallRetries && c.OnStall != nil {
			c.OnStall(c.Cause)
		}
		return true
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
	return false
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

func (c *Complaints) Unreachable() error {
	if isAboutAbsence(c.Cause) { // of its bucket
		return fmt.Errorf("%w: %s", ErrNoRepository, c.Cause)
	}
	return fmt.Errorf("cannot reach the repository: %s", c.Cause)
}

func (c *Complaints) Explain(verb string, code int) error {
	text := strings.TrimSpace(strings.ReplaceAll(strings.Join(c.first, " ")+" "+c.last, "Fatal: ", ""))
	text, _, lacksConfig := strings.Cut(text, " Is there a repository at")
	switch {
	case code == 0, code == exitIncomplete && verb == "backup" && !c.hasUnread: // files come and go in a live backup
		return nil
	case code == exitIncomplete && verb == "backup":
		return fmt.Errorf("%w: %s", ErrIncomplete, text)
	case strings.Contains(text, "wrong password"):
		return ErrPassword
	case strings.Contains(text, "s3.getCredentials: no credentials found"): // restic has no exit code for that, and advises an option of its own
		return errors.New("S3 needs the variables AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY; give them with --env, or in a service's backup.environment")
	case strings.Contains(text, "already locked"):
		return fmt.Errorf("%w: %s", ErrLocked, text)
	case strings.Contains(text, "ciphertext verification failed"), strings.Contains(text, "invalid data returned"), strings.Contains(text, "not found in repository"):
		return fmt.Errorf("%w: %s", ErrDamaged, text)
	case lacksConfig && (isAboutAbsence(text) || strings.Contains(text, "no such file")):
		return ErrNoRepository
	}
	return fmt.Errorf("restic %s has exited with code %d: %s", verb, code, text)
}
