package data

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/frozen"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/model/rehearsal"
)

// This file runs restic in a container, and explains its failures.

// exitIncomplete is restic's exit code when it has saved a snapshot without some files.
const exitIncomplete = 3

// The failures that callers tell apart. Older versions of restic have no exit codes for them.
var (
	errNoRepository = errors.New("the repository does not exist")
	errPassword     = errors.New("the password does not open the repository")
	errLocked       = errors.New("another program has locked the repository; its lock expires 30 minutes after that has died")
	errDamaged      = errors.New("the repository is damaged; 'restic check --read-data' says how to repair it")
	errIncomplete   = errors.New("some files could not be read")
)

const (
	// lockPatience is how long a run waits for a live lock.
	lockPatience = time.Minute
	// briefRetries is how often a brief run lets restic try again. It would go on for 15 minutes.
	briefRetries = 2
	// stallRetries is how many retries in a row are more than a passing fault.
	stallRetries = 4
	// maxOutput bounds the output that is decoded in one piece.
	maxOutput = 64 << 20
)

// noProbes is a seccomp profile under which no process seems to exist: restic probes a process with SIGHUP.
const noProbes = `seccomp={"defaultAction": "SCMP_ACT_ALLOW", "syscalls": [
	{"names": ["kill", "pidfd_send_signal"], "action": "SCMP_ACT_ERRNO", "args": [{"index": 1, "value": 1, "op": "SCMP_CMP_EQ"}]}]}`

// A run is one invocation of restic.
type run struct {
	args    []string
	mounts  []mount.Mount
	stdout  io.Writer // if nil, the operator sees restic's progress
	isBrief bool      // it is the first contact with the repository
	stdin   func(context.Context, io.Writer) error
	// viewMount, unless it is "", is the mount of a view without which restic must save no snapshot.
	viewMount string
}

// onlyReads reports whether the run writes nothing to the repository, not even a lock.
func (one run) onlyReads() bool {
	isReader := slices.Contains([]string{"cat", "check", "dump", "ls", "restore", "snapshots", "stats"}, one.args[0])
	return isReader && slices.Contains(one.args, "--no-lock")
}

func (r *repository) container(one run) client.ContainerCreateOptions {
	environment := []string{"RESTIC_REPOSITORY=" + r.Repository, "RESTIC_PROGRESS_FPS=0.1"}
	mounts, root := slices.Clip(one.mounts), "/"
	if one.viewMount != "" { // restic writes to its cache between its last read and the snapshot
		mounts, root = append(mounts, bind(one.viewMount, "/view", true)), path.Join("/view", frozen.RootLink)
	}
	environment = append(environment, "RESTIC_CACHE_DIR="+path.Join(root, "cache"))
	if one.viewMount != "" && r.Environment["TMPDIR"] == "" { // it does without a cache that is gone from the start
		environment = append(environment, "TMPDIR="+path.Join(root, "tmp"))
	}
	if one.viewMount != "" && r.Environment["RESTIC_FEATURES"] == "" {
		environment = append(environment, featuresForViews(r.service.Restic())...)
	}
	for name, value := range r.Environment {
		environment = append(environment, name+"="+value)
	}
	if slices.Contains(one.args, "--time") { // which restic reads in its own time zone
		environment = append(slices.DeleteFunc(environment, func(entry string) bool { return strings.HasPrefix(entry, "TZ=") }), "TZ=UTC")
	}
	host := &container.HostConfig{NetworkMode: "host", LogConfig: container.LogConfig{Type: "none"}}
	host.Mounts = mounts
	if !r.hasNoCache {
		host.Mounts = append(host.Mounts, bind(r.local.Path("restic"), "/cache", false))
	}
	if r.IsInDirectory() {
		host.Mounts, environment[0] = append(host.Mounts, bind(r.Repository, "/repository", rehearsal.IsOn(r.Root))), "RESTIC_REPOSITORY=/repository"
	}
	if len(one.mounts) > 0 {
		host.CapAdd = []string{"SYS_ADMIN"} // for the extended attributes trusted.* and security.*
	}
	if one.args[0] == "unlock" { // see removeStaleLocks
		host.SecurityOpt = []string{noProbes}
	}
	config := &container.Config{
		Image: r.service.Restic().Pinned, Entrypoint: []string{"restic"}, Cmd: one.args, Env: environment, User: "0:0", Hostname: r.hostname,
		StopSignal: "SIGINT", // at which it unlocks the repository
	}
	if one.stdin != nil {
		config.OpenStdin, config.StdinOnce, config.AttachStdin = true, true, true
	}
	if name := project.CredentialsDir + "ca-cert"; r.Files[name] != nil {
		config.Entrypoint = append(config.Entrypoint, "--cacert", name)
	}
	config.Labels = map[string]string{rehearsal.ExemptLabel: "restic"}
	if r.isExclusive() {
		config.Labels[operationLabel] = r.local.Group
	}
	return client.ContainerCreateOptions{Config: config, HostConfig: host}
}

func (r *repository) giveFiles(ctx context.Context, id string) error {
	if len(r.Files) == 0 {
		return nil
	}
	var content bytes.Buffer
	archive := tar.NewWriter(&content)
	for name, text := range r.Files {
		if err := archive.WriteHeader(&tar.Header{Name: name[1:], Mode: 0o600, Size: int64(len(text))}); err != nil {
			return err
		}
		_, _ = archive.Write(text) // Close reports that
	}
	if err := archive.Close(); err != nil {
		return err
	}
	_, err := r.Docker.Client().CopyToContainer(ctx, id, client.CopyToContainerOptions{DestinationPath: "/", Content: &content})
	return err
}

// do is restic for a command whose output nobody needs.
func (r *repository) do(ctx context.Context, args ...string) error {
	return r.restic(ctx, run{args: args, stdout: io.Discard})
}

func (r *repository) restic(ctx context.Context, one run) error {
	if err := cmp.Or(checkRESTURL(r.Repository), r.checkDirectory()); err != nil {
		return err
	}
	mayUnlock := r.isExclusive()
	for began := time.Now(); ; {
		err := r.runOnce(ctx, one)
		switch {
		case errors.Is(err, errPassword) && r.MisreadPassword != "":
			r.Environment[project.PasswordVariable], r.MisreadPassword, r.isMisread = r.MisreadPassword, "", true
		case errors.Is(err, errLocked) && mayUnlock:
			mayUnlock = false
			if err := r.removeStaleLocks(ctx); err != nil {
				return err
			}
		case errors.Is(err, errLocked) && time.Since(began) < lockPatience && ctx.Err() == nil:
			r.notef("waiting, because %v", err)
			r.host(r.local).Sleep(ctx, lockPatience/6)
		default:
			return err
		}
	}
}

// checkDirectory lets an application's own directory be missing in the cluster's destination.
func (r *repository) checkDirectory() error {
	dir := r.Repository
	if !r.IsInDirectory() || observe.Exists(observe.RealPath(dir)) {
		return nil
	}
	if r.IsInherited {
		dir = path.Dir(dir)
	}
	if observe.Exists(observe.RealPath(dir)) {
		return errNoRepository
	}
	return fmt.Errorf("the repository's directory %s does not exist on the node; create it, or mount its disk", dir)
}

func (r *repository) runOnce(ctx context.Context, one run) error {
	if rehearsal.IsOn(r.Root) && !one.onlyReads() {
		return rehearsal.ErrReadOnly
	}
	created, err := r.Docker.Client().ContainerCreate(ctx, r.container(one))
	if err != nil {
		return fmt.Errorf("cannot start restic: %w", err)
	}
	defer r.discard(ctx, created.ID)
	if err := r.giveFiles(ctx, created.ID); err != nil {
		return fmt.Errorf("cannot give restic its files: %w", err)
	}
	if one.stdout == nil {
		one.stdout = &lines{each: r.showProgress}
	}
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	if one.isBrief {
		silence := time.AfterFunc(15*time.Second, func() { r.notef("waiting for a response from the repository of %s", r.service.Name) })
		defer silence.Stop()
	}
	said := complaints{onStall: r.onStall}
	defer said.endStall()
	code, err := r.attend(ctx, created.ID, one.stdin, one.stdout, &lines{each: func(line string) {
		switch isRetry := said.add(withoutLogins(line)); {
		case isRetry && one.isBrief && said.retries >= briefRetries:
			giveUp(said.unreachable())
		case isRetry && !one.isBrief && said.retries == 1:
			r.notef("restic keeps trying: %s", redactOf(r.local, []project.Service{r.service}, said.cause))
		}
	}})
	if input, hasFailed := errors.AsType[inputError](err); hasFailed {
		return orCause(ctx, input.error)
	}
	if err != nil {
		return orCause(ctx, fmt.Errorf("cannot run restic: %w", err))
	}
	return said.explain(one.args[0], code)
}

func (r *repository) showProgress(line string) {
	if strings.HasPrefix(line, "[") && !strings.HasPrefix(line, "[0:00]") {
		r.notef("%s: %s", r.service.Name, line)
	}
}

// complaints are what restic has written to its standard error.
type complaints struct {
	first     []string
	last      string
	retries   int
	cause     string // of the last retry
	hasUnread bool   // a file that still exists
	inARow    int    // retries since the last success
	onStall   func(cause string)
}

func (c *complaints) endStall() {
	if c.inARow >= stallRetries && c.onStall != nil {
		c.onStall("")
	}
	c.inARow = 0
}

func (c *complaints) add(line string) (isRetry bool) {
	line = plainText(line)
	if _, rest, found := strings.Cut(line, "returned error, retrying after "); found {
		_, c.cause, _ = strings.Cut(rest, ": ")
		c.retries++
		c.inARow++
		if c.inARow == stallRetries && c.onStall != nil {
			c.onStall(c.cause)
		}
		return true
	}
	hasRecovered := strings.Contains(line, "operation successful after")
	if hasRecovered {
		c.endStall()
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

func (c *complaints) unreachable() error {
	if isAboutAbsence(c.cause) { // of its bucket
		return fmt.Errorf("%w: %s", errNoRepository, c.cause)
	}
	return fmt.Errorf("cannot reach the repository: %s", c.cause)
}

func (c *complaints) explain(verb string, code int) error {
	text := strings.TrimSpace(strings.ReplaceAll(strings.Join(c.first, " ")+" "+c.last, "Fatal: ", ""))
	text, _, lacksConfig := strings.Cut(text, " Is there a repository at")
	switch {
	case code == 0, code == exitIncomplete && verb == "backup" && !c.hasUnread: // files come and go in a live backup
		return nil
	case code == exitIncomplete && verb == "backup":
		return fmt.Errorf("%w: %s", errIncomplete, text)
	case strings.Contains(text, "wrong password"):
		return errPassword
	case strings.Contains(text, "s3.getCredentials: no credentials found"): // restic has no exit code for that, and advises an option of its own
		return errors.New("S3 needs the variables AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY; give them with --env, or in a service's backup.environment")
	case strings.Contains(text, "already locked"):
		return fmt.Errorf("%w: %s", errLocked, text)
	case strings.Contains(text, "ciphertext verification failed"), strings.Contains(text, "invalid data returned"), strings.Contains(text, "not found in repository"):
		return fmt.Errorf("%w: %s", errDamaged, text)
	case lacksConfig && (isAboutAbsence(text) || strings.Contains(text, "no such file")):
		return errNoRepository
	}
	return fmt.Errorf("restic %s has exited with code %d: %s", verb, code, text)
}

// A boundedBuffer drops what exceeds maxOutput. It never fails, because restic would then block on its output.
type boundedBuffer struct {
	content    []byte
	onOverflow func()
}

func (b *boundedBuffer) Write(p []byte) (int, error) {
	fits := min(len(p), maxOutput-len(b.content))
	b.content = append(b.content, p[:fits]...)
	if fits < len(p) {
		b.onOverflow()
	}
	return len(p), nil
}

// decode runs a command that only reads. It takes no lock, so that a dead node's lock is not in the way.
func decode[T []transfer.Snapshot | []transfer.ListedSnapshot | []expiry | repositorySize | savedServer | savedDirectory](ctx context.Context, r *repository, one run) (value T, err error) {
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	output := boundedBuffer{onOverflow: func() { giveUp(fmt.Errorf("restic %s prints more than %d MiB", one.args[0], maxOutput>>20)) }}
	one.args, one.stdout = append(one.args, "--json", "--quiet", "--no-lock"), &output
	if err := r.restic(ctx, one); err != nil {
		return value, err
	}
	if err := json.Unmarshal(output.content, &value); err != nil {
		return value, orCause(ctx, fmt.Errorf("cannot read the output of restic %s: %w", one.args[0], err))
	}
	return value, nil
}
