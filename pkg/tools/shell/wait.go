package shell

import (
	"cmp"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"
	"mvdan.cc/sh/v3/syntax"
)

// maxCollected is how many finished jobs `wait PID` remembers.
const maxCollected = 1024

// remember keeps a job for `wait PID` without listing it.
func (j *jobs) remember(old *job) {
	j.collected = slices.Insert(j.collected[:min(len(j.collected), maxCollected-1)], 0, old)
}

// waitBuiltin is `wait`. A signal that is trapped ends it.
func waitBuiltin(sh *Shell, args []string) int {
	flags, values, specs, err := lettersWithValues(args, "nf", "p") // a stopped job never ends the wait, so -f always holds
	pidName := values['p']
	if pidName != "" {
		err = cmp.Or(sh.setString(pidName, ""), sh.unset(pidName))
	}
	if len(specs) == 0 && !flags['n'] {
		pidName = ""
	}
	if err != nil {
		return sh.fail("wait", err)
	}
	var list []*job
	if len(specs) == 0 {
		list = slices.DeleteFunc(slices.Clone(sh.jobs.list), func(j *job) bool { return j.owner != sh.jobs })
	}
	lastUnknown := false
	for _, spec := range specs {
		j, err := sh.jobs.find(spec)
		if lastUnknown = err != nil || j.owner != sh.jobs; lastUnknown {
			sh.errorf(syntax.Pos{}, "wait: cannot find job %s; 'jobs' lists them", spec)
		} else {
			list = append(list, j)
		}
	}
	status, ended := 127, false
	if flags['n'] && len(list) > 0 {
		status, _ = sh.waitAny(list, pidName)
		return status
	}
	for i := range list {
		if status, ended = sh.waitAny(list[i:i+1], pidName); !ended {
			return status
		}
	}
	switch {
	case lastUnknown:
		return 127
	case len(specs) == 0 && !flags['n']:
		return 0
	}
	return status
}

// waitAny waits until one of the jobs has ended or a signal arrives. The variable pidName, if any, gets its process ID.
func (sh *Shell) waitAny(list []*job, pidName string) (status int, ended bool) {
	done, stop := make(chan *job, len(list)), make(chan struct{})
	defer close(stop)
	for _, j := range list {
		go func() {
			for _, p := range j.processes {
				select {
				case <-p.done:
				case <-stop:
					return
				}
			}
			done <- j
		}()
	}
	select {
	case j := <-done:
		sh.jobs.remove(j)
		sh.jobs.remember(j)
		if pidName != "" {
			_ = sh.setString(pidName, strconv.Itoa(j.last().pid)) // waitBuiltin has tried it
		}
		return j.last().exitCode(), true
	case <-sh.arrivals():
		s := sh.shared.signals
		s.mu.Lock()
		defer s.mu.Unlock()
		if len(s.pending) > 0 {
			return 128 + int(s.pending[0]), false
		}
		return 128 + int(unix.SIGINT), false
	}
}
