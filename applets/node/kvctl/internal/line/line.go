// Package line reads what people type into kvctl txn and kvctl watch -i: words with
// quotes, and the comparisons of a transaction.
package line

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// Words splits a line as etcdctl does: at white space, but not within 'quotes', or within
// "quotes", where a backslash means what it means in Go. A quote in the middle of a word
// is a letter.
func Words(line string) ([]string, error) {
	var words []string
	for {
		line = strings.TrimLeftFunc(line, unicode.IsSpace)
		if line == "" {
			return words, nil
		}
		word, rest, err := word(line)
		if err != nil {
			return nil, err
		}
		words, line = append(words, word), rest
	}
}

func word(line string) (word, rest string, err error) {
	switch line[0] {
	case '\'':
		word, rest, closed := strings.Cut(line[1:], "'")
		if !closed {
			return "", "", fmt.Errorf("cannot parse %s: missing closing '", line)
		}
		return word, rest, nil
	case '"':
		quoted, err := strconv.QuotedPrefix(line)
		if err != nil {
			return "", "", fmt.Errorf("cannot parse %s: expected a quoted string", line)
		}
		word, err = strconv.Unquote(quoted)
		return word, line[len(quoted):], err
	}
	end := strings.IndexFunc(line, unicode.IsSpace)
	if end < 0 {
		end = len(line)
	}
	return line[:end], line[end:], nil
}

// Compare reads a condition of a transaction, such as
//
//	mod("key") > "0"
//
// with value, version, create, mod or lease, by their whole names or as val, ver, c and m,
// and =, !=, < or >.
func Compare(line string) (cmp clientv3.Cmp, err error) {
	target, rest, ok := strings.Cut(line, "(")
	if !ok {
		return cmp, fmt.Errorf("malformed comparison: %s", line)
	}
	var key, relation, value string
	if n, _ := fmt.Sscanf(rest, "%q) %s %q", &key, &relation, &value); n != 3 {
		return cmp, fmt.Errorf("malformed comparison: %s; got %s(%q) %s %q", line, target, key, relation, value)
	}
	switch relation {
	case "=", "!=", "<", ">":
	default:
		return cmp, fmt.Errorf("malformed comparison: %s (unknown relation %s)", line, relation)
	}
	base := 10
	switch target {
	case "val", "value":
		return clientv3.Compare(clientv3.Value(key), relation, value), nil
	case "ver", "version":
		cmp = clientv3.Version(key)
	case "c", "create":
		cmp = clientv3.CreateRevision(key)
	case "m", "mod":
		cmp = clientv3.ModRevision(key)
	case "lease":
		cmp, base = clientv3.LeaseValue(key), 16
	default:
		return cmp, fmt.Errorf("malformed comparison: %s (unknown target %s)", line, target)
	}
	number, err := strconv.ParseInt(value, base, 64)
	if err != nil {
		return cmp, fmt.Errorf("invalid txn compare request: %s", line)
	}
	return clientv3.Compare(cmp, relation, number), nil
}
