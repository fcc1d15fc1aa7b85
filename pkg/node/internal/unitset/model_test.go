package unitset

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A spec is a unit of a generated config. The model of systemd reads specs, and the switch reads the files made of them.
type spec struct {
	version                 int
	isEnabled, hasStop      bool
	wants, requires, partOf string
}

type config map[string]spec

// A unit depends only on earlier ones. Both sockets are those of s.service.
var modelUnits = []string{"a.service", "b.service", "w@1.service", "one.socket", "two.socket", "s.service", "c.service", "app.target", "d.service"}

func (c config) mutate(random *rand.Rand) config {
	next := maps.Clone(c)
	for i, name := range modelUnits {
		other := func() string {
			if i == 0 || random.IntN(3) > 0 {
				return ""
			}
			return modelUnits[random.IntN(i)]
		}
		switch random.IntN(8) {
		case 0:
			delete(next, name)
		case 1, 2:
			next[name] = spec{random.IntN(3), random.IntN(3) > 0, random.IntN(2) > 0, other(), other(), other()}
		}
		if _, hasService := next["s.service"]; name == "s.service" && !hasService { // the model would start them without it
			delete(next, "one.socket")
			delete(next, "two.socket")
		}
		s, exists := next[name]
		if _, isThere := next[s.requires]; exists && !isThere {
			s.requires = ""
			next[name] = s
		}
	}
	return next
}

func (c config) files() files {
	all := files{}
	for name, s := range c {
		text := fmt.Sprintf("[Unit]|Wants=%s|Requires=%s|After=%[2]s|PartOf=%s", s.wants, s.requires, s.partOf)
		switch path.Ext(name) {
		case ".socket":
			text += fmt.Sprintf("|[Socket]|Service=s.service|ListenStream=%d", s.version)
		case ".service":
			all[name+".d/version.conf"] = fmt.Sprintf("[Service]|Environment=V=%d", s.version)
			if s.hasStop {
				text += "|[Service]|ExecStop=/bin/stop"
			}
		}
		all[templateOf(name)] = text
		if s.isEnabled {
			all[atBoot+name] = symlink
		}
	}
	return all
}

// A model is systemd, as far as generated configs go.
type model struct {
	t       *testing.T
	loaded  config
	running map[string]int // the versions
	sockets string         // with which s.service was started
}

func boot(t *testing.T, c config) *model {
	m := &model{t: t, loaded: c, running: map[string]int{}}
	var enabled []string
	for _, name := range modelUnits {
		if c[name].isEnabled {
			enabled = append(enabled, name)
		}
	}
	m.start(enabled)
	return m
}

func (m *model) listening() string {
	one, hasOne := m.running["one.socket"]
	two, hasTwo := m.running["two.socket"]
	return fmt.Sprint(one, hasOne, two, hasTwo)
}

func (m *model) start(names []string) {
	jobs := closure(names, func(name string) []string { return []string{m.loaded[name].wants, m.loaded[name].requires} })
	for _, name := range modelUnits {
		s, exists := m.loaded[name]
		if _, runs := m.running[name]; !jobs[name] || !exists || runs {
			continue
		}
		_, serviceRuns := m.running["s.service"]
		require.False(m.t, serviceRuns && path.Ext(name) == ".socket", "systemd refuses to start %s", name)
		m.running[name] = s.version
		switch name {
		case "s.service":
			m.sockets = m.listening()
		case "app.target":
			m.running[name] = 0
		}
	}
}

func (m *model) stop(names []string) {
	for _, name := range names {
		delete(m.running, name)
	}
}

func (m *model) tryRestart(names []string) {
	var restarted []string
	for _, name := range modelUnits {
		s := m.loaded[name]
		_, runs := m.running[name]
		if runs && (slices.Contains(names, name) || slices.Contains(restarted, s.requires) || slices.Contains(restarted, s.partOf)) {
			restarted = append(restarted, name)
		}
	}
	m.stop(restarted)
	m.start(restarted)
}

// run carries out the first steps of a switch, and returns the config whose files are then in place.
func (m *model) run(from, to config, unfinished Unfinished, count int) (config, Unfinished) {
	tr := Transition{Before: load(from.files(), nil), After: load(to.files(), nil), Unfinished: unfinished}
	states := map[string]State{}
	for _, name := range modelUnits {
		states[name] = Inactive
		if _, runs := m.running[name]; runs {
			states[name] = Active
		}
	}
	tr.States = show(states, tr.Concerned())
	steps := Switch(tr)
	m.t.Log(describe(steps))
	inPlace := from
	all := []func(){
		func() { m.stop(steps.Stop) },
		func() { inPlace = to },
		func() {
			for name, version := range m.running {
				_, stays := to[name]
				_, wasThere := from[name]
				require.False(m.t, wasThere && !stays, "%s has lost its files while it runs", name)
				missesStop := from[name].hasStop && path.Ext(name) == ".service" && version == from[name].version && version != to[name].version
				require.False(m.t, missesStop, "%s will stop with other settings than it has started with", name)
			}
			if steps.NeedsReload {
				m.loaded = to
			}
		},
		func() { m.stop(steps.StopLate) },
		func() { m.start(steps.StartFirst) },
		func() { m.tryRestart(steps.Restart) },
		func() { m.start(steps.Start) },
	}
	for _, step := range all[:min(count, len(all))] {
		step()
	}
	return inPlace, steps.Unfinished
}

func (m *model) String() string {
	if _, runs := m.running["s.service"]; runs {
		return fmt.Sprint(m.running, " ", m.sockets)
	}
	return fmt.Sprint(m.running)
}

func TestANodeRunsWhatItWouldAfterABoot(t *testing.T) {
	const allSteps = 7
	for seed := range uint64(60) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			present := config{}
			m := boot(t, present)
			for range 10 {
				next := present.mutate(random)
				t.Log(strings.ReplaceAll(fmt.Sprintf("%+v", next), "} ", "}\n"))
				if random.IntN(3) > 0 {
					present, _ = m.run(present, next, Unfinished{}, allSteps)
				} else { // the change is interrupted, and so is its first revert
					inPlace, unfinished := m.run(present, next, Unfinished{}, random.IntN(allSteps+1))
					inPlace, unfinished = m.run(inPlace, present, unfinished, random.IntN(allSteps+1))
					m.run(inPlace, present, unfinished, allSteps)
				}
				require.Equal(t, boot(t, present).String(), m.String())
			}
		})
	}
}
