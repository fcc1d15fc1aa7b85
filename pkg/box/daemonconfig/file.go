package daemonconfig

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/docker/go-units"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// MaxFile is the size limit of a configuration file and of a seccomp profile, in bytes.
const MaxFile = 1 << 20

func readFile(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	data, err := io.ReadAll(io.LimitReader(file, MaxFile+1))
	if len(data) > MaxFile {
		return nil, fmt.Errorf("%s is larger than %d bytes", path, MaxFile)
	}
	return data, err
}

// fromUTF16 converts text with a byte order mark of UTF-16, which PowerShell writes and dockerd
// reads. It returns other text as it is.
func fromUTF16(data []byte) []byte {
	for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
		if len(data) >= 2 && len(data)%2 == 0 && order.Uint16(data) == '\ufeff' {
			text := lists.Map(slices.Collect(slices.Chunk(data, 2)), order.Uint16)
			return []byte(string(utf16.Decode(text)))
		}
	}
	return data
}

// Parse applies the content of a daemon.json. Errors begin with name:LINE:COLUMN.
func (c *Config) Parse(name string, data []byte) error {
	data = bytes.TrimPrefix(fromUTF16(data), []byte("\ufeff"))
	if len(bytes.TrimSpace(data)) == 0 {
		return nil
	}
	at := func(offset int64, err error) error {
		before := data[:max(0, min(offset, int64(len(data))))]
		line := before[bytes.LastIndexByte(before, '\n')+1:]
		return fmt.Errorf("%s:%d:%d: %w", name, bytes.Count(before, []byte("\n"))+1, utf8.RuneCount(line)+1, err)
	}
	if !utf8.Valid(data) {
		return at(0, errors.New("the file is not UTF-8"))
	}
	if syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(data, new(json.RawMessage))); ok {
		return at(syntax.Offset-1, syntax)
	}
	in := json.NewDecoder(bytes.NewReader(data))
	if open, _ := in.Token(); open != json.Delim('{') {
		return at(0, errors.New("the configuration must be a JSON object"))
	}
	for seen := map[string]bool{}; in.More(); {
		token, _ := in.Token() // the syntax is known to be good
		key, _ := token.(string)
		offset := in.InputOffset() - int64(len(key)+len(`""`))
		var value json.RawMessage
		if err := in.Decode(&value); err != nil {
			return at(offset, err)
		}
		if seen[key] {
			return at(offset, fmt.Errorf("%q is set twice", key))
		}
		seen[key] = true
		if err := c.apply(name, key, value); err != nil {
			return at(offset, fmt.Errorf("%q: %w", key, err))
		}
	}
	return nil
}

func (c *Config) apply(file, key string, value json.RawMessage) error {
	settings := c.settings()
	s, found := lists.Find(settings, func(s setting) bool { return s.key == key && key != "" })
	if !found {
		return c.applyUnsupported(file, key, value)
	}
	if string(value) == "null" {
		return nil
	}
	values, err := s.decode(value)
	if err != nil || len(values) == 0 {
		return err
	}
	// The unit's fd:// is not a choice of the user's, so the file adds to it.
	if slices.Contains(c.flagged, key) && (key != "hosts" || !slices.Contains(c.Hosts, "fd://")) {
		c.warn("%s: %q is ignored: the flag --%s overrides it", file, key, s.flag)
		return nil
	}
	for _, v := range values {
		if err := s.set(v); err != nil {
			return fmt.Errorf("invalid value %q: %w", v, err)
		}
	}
	return nil
}

// A decoder turns a JSON value into the arguments that the flag would be given.
type decoder func(json.RawMessage) ([]string, error)

// decodeAs makes a decoder for the JSON form of T, which want describes.
func decodeAs[T any](want string, arguments func(T) []string) decoder {
	return func(raw json.RawMessage) ([]string, error) {
		var value T
		in := json.NewDecoder(bytes.NewReader(raw))
		in.DisallowUnknownFields()
		if err := in.Decode(&value); err != nil {
			if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && strings.Trim(wrong.Field, "0123456789") != "" {
				key := strings.TrimLeft(wrong.Field, "0123456789.") // without its index in a list
				return nil, fmt.Errorf("%q cannot be a %s: the value must be %s", key, wrong.Value, want)
			} else if ok {
				return nil, errors.New("the value must be " + want)
			}
			return nil, fmt.Errorf("the value must be %s: %w", want, err)
		}
		return arguments(value), nil
	}
}

// text takes an empty string for unset, as dockerd does.
func text() decoder {
	return decodeAs("a string", func(s string) []string {
		if s == "" {
			return nil
		}
		return []string{s}
	})
}

func boolean() decoder {
	return decodeAs("true or false", func(b bool) []string { return []string{strconv.FormatBool(b)} })
}

// number takes 0 for unset.
func number() decoder {
	return decodeAs("a whole number", func(n int) []string {
		if n == 0 {
			return nil
		}
		return []string{strconv.Itoa(n)}
	})
}

func list() decoder { return decodeAs("a list of strings", func(l []string) []string { return l }) }

func assignments(m map[string]string) []string {
	return lists.Map(slices.Sorted(maps.Keys(m)), func(key string) string { return key + "=" + m[key] })
}

func object() decoder { return decodeAs("an object with string values", assignments) }

// size takes "64M" or a number of bytes.
func size(raw json.RawMessage) ([]string, error) {
	if values, err := number()(raw); err == nil {
		return values, nil
	}
	return text()(raw)
}

func pools() decoder {
	return decodeAs(`a list like [{"base": "10.10.0.0/16", "size": 24}]`, func(pools []addressPool) []string {
		return lists.Map(pools, func(p addressPool) string { return fmt.Sprintf("base=%s,size=%d", p.Base, p.Size) })
	})
}

func ulimits() decoder {
	return decodeAs(`an object like {"nofile": {"Name": "nofile", "Soft": 1024, "Hard": 4096}}`, func(m map[string]units.Ulimit) (all []string) {
		for _, name := range slices.Sorted(maps.Keys(m)) {
			all = append(all, fmt.Sprintf("%s=%d:%d", name, m[name].Soft, m[name].Hard))
		}
		return all
	})
}

func mirrors() decoder {
	return decodeAs(`an object like {"ghcr.io": ["https://mirror.example"]}`, func(m map[string][]string) (all []string) {
		for _, registry := range slices.Sorted(maps.Keys(m)) {
			for _, address := range m[registry] {
				all = append(all, registry+"="+address)
			}
		}
		return all
	})
}

func networkOptions() decoder {
	return decodeAs(`an object like {"bridge": {"OPTION": "VALUE"}}`, func(m map[string]map[string]string) (all []string) {
		for _, driver := range slices.Sorted(maps.Keys(m)) {
			for _, option := range assignments(m[driver]) {
				all = append(all, driver+"="+option)
			}
		}
		return all
	})
}
