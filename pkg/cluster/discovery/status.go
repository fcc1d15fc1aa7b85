package discovery

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"sync"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/base/tasks"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/registrar"
	"github.com/corebox-os/corebox/pkg/cluster/local"
)

// Status is what noded knows of this node's own services and templates.
type Status struct {
	Services []registrar.State `json:"services"`
	Problems []Problem         `json:"problems"`
	// Templates are those that have been rendered, or tried.
	Templates []TemplateState `json:"templates,omitempty"`
}

// A TemplateState says whether a template's last rendering, check and reload succeeded.
type TemplateState struct {
	Name     string `json:"template"`
	Rendered bool   `json:"rendered"`
}

// A Problem is an error with the file, container or part that it concerns.
type Problem struct {
	Source string `json:"source"`
	Error  string `json:"error"`
}

// ReadStatus returns what noded last wrote.
func ReadStatus(root local.Root) (Status, error) {
	var s Status
	err := jsonfile.Read(root.Path(statusFile), &s)
	if errors.Is(err, fs.ErrNotExist) {
		return s, errors.New("noded is not running; see 'systemctl status noded'")
	}
	return s, err
}

// problems are errors by their source. A nil error is none.
type problems map[string]error

func (p problems) first() error {
	for _, source := range slices.Sorted(maps.Keys(p)) {
		if p[source] != nil {
			return fmt.Errorf("%s: %w", source, p[source])
		}
	}
	return nil
}

// A board collects the current problems of all parts, and logs each once.
type board struct {
	log     *logrus.Entry
	changed chan struct{}

	mu    sync.Mutex
	parts map[string]map[string]string
}

func newBoard(log *logrus.Entry) *board {
	return &board{log: log, changed: make(chan struct{}, 1), parts: map[string]map[string]string{}}
}

func (b *board) touch() {
	tasks.Wake(b.changed)
}

// set replaces the problems of one part.
func (b *board) set(part string, all problems) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := map[string]string{}
	for source, err := range all {
		if err == nil {
			continue
		}
		now[source] = err.Error()
		if b.parts[part][source] != now[source] {
			b.log.WithError(err).WithField("source", source).Warn("service discovery has a problem")
		}
	}
	if !maps.Equal(now, b.parts[part]) {
		b.touch()
	}
	b.parts[part] = now
	if len(now) == 0 {
		delete(b.parts, part)
	}
}

// part returns the problems of one part, by source.
func (b *board) part(name string) map[string]string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.parts[name] // set replaces the map, and never changes it
}

func (b *board) list() []Problem {
	b.mu.Lock()
	defer b.mu.Unlock()
	list := []Problem{}
	for _, part := range b.parts {
		for source, text := range part {
			list = append(list, Problem{source, text})
		}
	}
	slices.SortFunc(list, func(a, b Problem) int { return cmp.Or(cmp.Compare(a.Source, b.Source), cmp.Compare(a.Error, b.Error)) })
	return list
}
