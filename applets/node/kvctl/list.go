package kvctl

import (
	"encoding/json"
	"fmt"
	"unicode/utf8"
)

// wantsJSON is for the verbs that etcdctl lacks, which print JSON or else text.
func (r *request) wantsJSON() bool { return r.String("write-out") == "json" }

// printNames prints the keys or directories that each visits, as one JSON array.
func (r *request) printNames(each func(visit func(name string) error) error) error {
	names := []string{}
	err := each(func(name string) error {
		if !utf8.ValidString(name) {
			return fmt.Errorf("cannot print %q as JSON: it is not UTF-8; 'get --keys-only -w json' encodes keys in base64", name)
		}
		names = append(names, name)
		return nil
	})
	if err != nil {
		return err
	}
	return json.NewEncoder(r.tool.Out).Encode(names)
}

// A quotaRow is one element of `quota list -o json`. A limit of 0 is none.
type quotaRow struct {
	Prefix    string `json:"prefix"`
	Keys      int64  `json:"keys"`
	Bytes     int64  `json:"bytes"`
	UsedKeys  int64  `json:"usedKeys"`
	UsedBytes int64  `json:"usedBytes"`
}
