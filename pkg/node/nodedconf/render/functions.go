package render

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"text/template"

	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/service"
)

// functions are what one execution of a template may call.
type functions struct {
	source Source
	self   string
	work   int
	// sawSecret says that any value, and so any error, may now contain a secret.
	sawSecret bool
}

// recordCost is what an instance, a node or a key counts towards maxWork, besides its text.
const recordCost = 64

// The signatures with `any` are text/template's.
func (f *functions) table() template.FuncMap {
	return template.FuncMap{
		"service": f.service, "services": f.services, "nodes": f.nodes, "self": func() string { return f.self },
		"key": f.key, "keyOrDefault": f.keyOrDefault, "tree": f.tree, "ls": f.ls,
		"secret": f.secret,
		"trim":   strings.TrimSpace,
		"split": func(separator, text string) ([]string, error) {
			if err := f.spend(len(text) + 16*(1+strings.Count(text, separator))); err != nil {
				return nil, err
			}
			return strings.Split(text, separator), nil
		},
		"toJSON": func(value any) (string, error) {
			if err := f.spend(size(value)); err != nil {
				return "", err
			}
			text, err := json.Marshal(value)
			return string(text), errors.Join(err, f.spend(len(text)))
		},
		"printf": f.printf, "print": f.bounded(fmt.Sprint), "println": f.bounded(fmt.Sprintln),
		"html": f.bounded(template.HTMLEscaper), "js": f.bounded(template.JSEscaper), "urlquery": f.bounded(template.URLQueryEscaper),
	}
}

func (f *functions) spend(bytes int) error {
	f.work += bytes
	if f.work > maxWork {
		return fmt.Errorf("the template handles more than %d MiB of data", maxWork>>20)
	}
	return nil
}

func size(value any) int {
	if text, ok := value.(string); ok {
		return len(text)
	}
	return len(fmt.Sprint(value))
}

// bounded charges for the arguments before a builtin joins them.
func (f *functions) bounded(builtin func(...any) string) func(...any) (string, error) {
	return func(args ...any) (string, error) {
		for _, arg := range args {
			if err := f.spend(size(arg)); err != nil {
				return "", err
			}
		}
		return builtin(args...), nil
	}
}

// printf refuses what makes the result much larger than the arguments.
func (f *functions) printf(format string, args ...any) (string, error) {
	for rest, found := format, true; found; {
		_, rest, found = strings.Cut(rest, "%")
		verb := strings.TrimLeft(rest, "+-# .0123456789")
		if strings.HasPrefix(verb, "*") || strings.HasPrefix(verb, "[") {
			return "", errors.New("widths by * and argument indexes are not supported")
		}
		for number := range strings.FieldsFuncSeq(rest[:len(rest)-len(verb)], func(r rune) bool { return r < '0' || r > '9' }) {
			if len(strings.TrimLeft(number, "0")) > 3 {
				return "", errors.New("widths of more than 3 digits are not supported")
			}
		}
		rest = strings.TrimPrefix(rest, "%")
	}
	text, err := f.bounded(func(args ...any) string { return fmt.Sprintf(format, args...) })(args...)
	return text, errors.Join(err, f.spend(len(text)))
}

func (f *functions) service(name string) ([]service.Instance, error) {
	if err := service.CheckName(name); err != nil {
		return nil, err
	}
	instances, err := f.source.Instances(name)
	return append([]service.Instance{}, instances...), errors.Join(err, f.spend(recordCost*len(instances)))
}

func (f *functions) services() ([]string, error) {
	instances, err := f.source.Instances("")
	names := []string{}
	for _, i := range instances {
		names = append(names, i.Service)
	}
	return slices.Compact(names), errors.Join(err, f.spend(recordCost*len(instances)))
}

// A Node is what a template sees of a node.
type Node struct {
	Name    string            `json:"name"`
	Address netip.Addr        `json:"address"`
	Labels  map[string]string `json:"labels"`
}

func (f *functions) nodes() ([]Node, error) {
	nodes, err := f.source.Nodes()
	return nodes, errors.Join(err, f.spend(recordCost*len(nodes)))
}

// private reports whether applications may not read a key. noded may, but a rendered file is
// readable by everybody by default, and a key's name may come from an application's value.
func private(key string) bool {
	return strings.HasPrefix(key, layout.Groups) || strings.HasPrefix(key, layout.Secrets)
}

func (f *functions) read(key string, prefix bool) ([]Pair, error) {
	if key == "" {
		return nil, errors.New("the key is empty")
	}
	if private(key) {
		return nil, fmt.Errorf("a template cannot read %q: it belongs to the groups' configs or the cluster's secrets", key)
	}
	pairs, err := f.source.Keys(key, prefix)
	cost := 0
	for _, p := range pairs {
		cost += recordCost + len(p.Key) + len(p.Value)
	}
	pairs = slices.DeleteFunc(slices.Clone(pairs), func(p Pair) bool { return private(p.Key) })
	return pairs, errors.Join(err, f.spend(cost))
}

func (f *functions) key(key string) (string, error) {
	pairs, err := f.read(key, false)
	if err == nil && len(pairs) == 0 {
		err = fmt.Errorf("the key %q does not exist", key)
	}
	if err != nil {
		return "", err
	}
	return pairs[0].Value, nil
}

func (f *functions) keyOrDefault(key, otherwise string) (string, error) {
	pairs, err := f.read(key, false)
	if err != nil || len(pairs) == 0 {
		return otherwise, err
	}
	return pairs[0].Value, nil
}

// tree returns the keys below a directory, relative to it.
func (f *functions) tree(dir string) ([]Pair, error) {
	if dir != "" && !strings.HasSuffix(dir, "/") {
		dir += "/"
	}
	pairs, err := f.read(dir, true)
	relative := []Pair{}
	for _, p := range pairs {
		relative = append(relative, Pair{strings.TrimPrefix(p.Key, dir), p.Value})
	}
	return relative, err
}

func (f *functions) ls(dir string) ([]Pair, error) {
	pairs, err := f.tree(dir)
	return slices.DeleteFunc(pairs, func(p Pair) bool { return p.Key == "" || strings.Contains(p.Key, "/") }), err
}
