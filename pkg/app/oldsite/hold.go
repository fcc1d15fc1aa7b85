package oldsite

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// startFunction starts containers in their order, and again, because a client may exit while its database starts.
const startFunction = `start() {
	$docker start "$@" >/dev/null 2>&1
	sleep 3
	$docker start "$@" >/dev/null
}
`

// holdScript takes the project, a timeout in seconds and the containers, which it stops. It then responds to each line.
// It starts them again by itself unless it has read "keep": at the end of its input, or if no line comes in time.
const holdScript = startFunction + `trap '' HUP PIPE
filter=label=` + projectLabel + `=$1 timeout=$2
shift 2
backwards=
for id do backwards="$id $backwards"; done
for id in $backwards; do
	$docker stop "$id" >/dev/null || { start "$@"; exit 1; }
done
word=check
while [ "$word" = check ] || [ "$word" = keep ]; do
	running=$($docker ps --filter "$filter" --format '{{.Names}}') || break
	[ -z "$running" ] || { echo $running "runs, although the project was stopped"; break; }
	echo stopped
	[ "$word" = check ] || exit 0
	word=$(timeout "$timeout" head -n 1)
done
[ $# = 0 ] || start "$@" 2>/dev/null
`

const heartbeat = 10 * time.Second

// A Hold keeps the project stopped. If this process dies or loses its connection before Keep, the old host starts it again.
type Hold struct {
	site    *Site
	stopped []Container // in the order of their start

	mu      sync.Mutex
	script  *Script
	failure error
	beating *time.Timer
}

// NewHold looks at the project again, and fails if that no longer fits the copies. services are in the order of their dependencies.
func (s *Site) NewHold(ctx context.Context, services []project.Service, copies []Copy) (*Hold, error) {
	now, err := Find(ctx, s.Login, s.Host, s.Project, "")
	if err != nil {
		return nil, err
	}
	if !slices.EqualFunc(s.Containers, now.Containers, func(a, b Container) bool { return a.ID == b.ID }) {
		return nil, fmt.Errorf("%s has other containers than when the plan was made; run the command again", s.Host)
	}
	h := &Hold{site: now, stopped: slices.DeleteFunc(slices.Clone(now.Containers), func(c Container) bool { return !c.IsActive })}
	rank := func(c Container) int { // a service that the project no longer has, such as a proxy, comes last
		return cmp.Or(slices.IndexFunc(services, func(s project.Service) bool { return s.Name == c.Service })+1, len(services)+1)
	}
	slices.SortStableFunc(h.stopped, func(a, b Container) int { return cmp.Compare(rank(a), rank(b)) })
	return h, now.checkWriters(copies)
}

func (h *Hold) ids() (ids []string) {
	return lists.Map(h.stopped, func(c Container) string { return c.ID })
}

// Stop returns when no container of the project runs. Whatever it returns, Keep or Release has to follow.
func (h *Hold) Stop(ctx context.Context) (err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	args := append([]string{h.site.Project, fmt.Sprint(int(6 * heartbeat.Seconds()))}, h.ids()...)
	h.script, err = Start(h.site.Login.script(ctx, holdScript, args...))
	if err == nil {
		err = h.script.expect("stopped")
	}
	if err != nil {
		return fmt.Errorf("cannot stop the project on %s: %w", h.site.Host, err)
	}
	h.beating = time.AfterFunc(heartbeat, func() { _ = h.Check() }) // the next call has the error
	return nil
}

// Check fails unless the project has been seen stopped ever since Stop.
func (h *Hold) Check() error { return h.send("check") }

// Keep is Check, after which the old host no longer starts the project by itself.
func (h *Hold) Keep() error {
	if err := h.send("keep"); err != nil {
		return err
	}
	h.end()
	return nil
}

func (h *Hold) send(word string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.failure == nil {
		_, _ = io.WriteString(h.script, word+"\n") // the script says why it has ended
		h.failure = h.script.expect("stopped")
	}
	if h.failure != nil {
		return fmt.Errorf("the project on %s has not stayed stopped: %w", h.site.Host, h.failure)
	}
	h.beating.Reset(heartbeat)
	return nil
}

// end waits for the script, which starts the project unless it was kept.
func (h *Hold) end() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.script != nil {
		_ = h.script.Wait() // Release looks for itself
	}
	h.failure = io.ErrClosedPipe
}

// releaseScript starts the containers unless they all run, and prints the containers that still do not run.
const releaseScript = startFunction + `down() { $docker container inspect --format '{{if not .State.Running}}{{.Name}}{{end}}' "$@"; }
names=$(down "$@") || exit
[ -n "$names" ] || exit 0
start "$@"
down "$@"
`

// Release starts the containers that ran before Stop, also after Keep. It fails unless they then run.
func (h *Hold) Release(ctx context.Context) error {
	h.end()
	if len(h.stopped) == 0 {
		return nil
	}
	output, err := h.site.Login.output(ctx, releaseScript, h.ids()...)
	if down := strings.Fields(strings.ReplaceAll(string(output), "/", "")); err == nil && len(down) > 0 {
		err = fmt.Errorf("%s has exited", strings.Join(down, ", "))
	}
	if err != nil {
		return fmt.Errorf("cannot start the project on %s again: %w; run '%s' there", h.site.Host, err, h.StartCommand())
	}
	return nil
}

// HasStopped reports whether any container ran before Stop.
func (h *Hold) HasStopped() bool { return len(h.stopped) > 0 }

// StartCommand returns what starts the project on the old host as it was.
func (h *Hold) StartCommand() string {
	words := []string{"docker", "start"}
	for _, c := range h.stopped {
		words = append(words, c.Name)
	}
	return strings.Join(words, " ")
}

// StartingAtBoot names the containers that Docker may start when it starts, although they were stopped.
func (s *Site) StartingAtBoot() (names []string) {
	for _, c := range s.Containers {
		if c.StartsAtBoot {
			names = append(names, c.Name)
		}
	}
	return names
}

// retireScript turns always into unless-stopped, which differs only after a stop. on-failure has no such twin.
const retireScript = `for id do
	policy=$($docker container inspect --format '{{.HostConfig.RestartPolicy.Name}}' "$id") || exit
	if [ "$policy" = always ]; then policy=unless-stopped; else policy=no; fi
	$docker update --restart=$policy "$id" >/dev/null || exit
done
`

// KeepStoppedAtBoot changes the restart policies of the containers of StartingAtBoot, which have been stopped.
func (s *Site) KeepStoppedAtBoot(ctx context.Context) error {
	_, err := s.Login.output(ctx, retireScript, s.StartingAtBoot()...)
	return err
}
