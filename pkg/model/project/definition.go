package project

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
)

// Only this package looks into Compose's JSON. Accessors decode what they need, and never encode it again. An edit
// returns a copy in which all other keys have the bytes that they had, so unknown keys and digests survive it.

// An object is a mapping of a Compose file.
type object = map[string]json.RawMessage

// A Definition is a service as `docker compose config` prints it. It has none of the service's Settings.
type Definition object

// Resources are the networks, volumes, configs and secrets that a service uses, by kind and key.
type Resources map[string]object

func decode[T any](text json.RawMessage) (value T) {
	_ = json.Unmarshal(text, &value) // the reader has written it, if it is there
	return value
}

// field returns the zero value for a key that is absent.
func field[T any](o object, key string) T { return decode[T](o[key]) }

// encode takes a value that has only maps, lists, numbers, strings and valid JSON.
func encode[T any](value T) json.RawMessage {
	text, _ := json.Marshal(value) // such values always encode
	return text
}

// get is field for a key of the service's Definition.
func get[T any](s Service, key string) T { return field[T](s.Definition, key) }

func (s Service) has(key string) bool { return s.Definition[key] != nil }

func (s Service) with(key string, value json.RawMessage) Service {
	keys := object{}
	maps.Copy(keys, s.Definition)
	keys[key] = value
	s.Definition = keys
	return s
}

func (s Service) without(keys ...string) Service {
	s.Definition = maps.Clone(s.Definition)
	for _, key := range keys {
		delete(s.Definition, key)
	}
	return s
}

// keysFrom returns the service with some keys as another service has them, or lacks them.
func (s Service) keysFrom(other Service, keys ...string) Service {
	s = s.without(keys...)
	for _, key := range keys {
		if value, isGiven := other.Definition[key]; isGiven {
			s = s.with(key, value)
		}
	}
	return s
}

func changedKeys(old, now object) []string {
	keys := slices.Concat(slices.Collect(maps.Keys(old)), slices.Collect(maps.Keys(now)))
	slices.Sort(keys)
	return slices.DeleteFunc(slices.Compact(keys), func(key string) bool { return bytes.Equal(old[key], now[key]) })
}
