package live

import (
	"errors"
	"strconv"
	"strings"
)

// A URL is one that init can fetch: plain HTTP, to a host name or an IPv4 address.
type URL struct {
	Host string
	Port int
	Path string // begins with a slash, and may have a query
}

// ParseURL reads a URL. Its errors do not repeat it, because its path may be a secret.
func ParseURL(text string) (URL, error) {
	rest, ok := strings.CutPrefix(text, "http://")
	if !ok {
		return URL{}, errors.New("expected a URL that starts with http://; the files are verified by their hashes, not by TLS")
	}
	if strings.ContainsFunc(rest, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return URL{}, errors.New("a URL must be ASCII without spaces")
	}
	authority, path, _ := strings.Cut(rest, "/")
	host, port, hasPort := strings.Cut(authority, ":")
	if host == "" || strings.ContainsAny(authority, "[@?#") {
		return URL{}, errors.New("expected a host name or an IPv4 address in the URL")
	}
	u := URL{Host: host, Port: 80, Path: "/" + path}
	if !hasPort {
		return u, nil
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil || number == 0 {
		return URL{}, errors.New("the URL's port must be a number from 1 to 65535")
	}
	u.Port = int(number)
	return u, nil
}

// ParseDirectory is ParseURL for the directory of a live boot's files. The path ends with a slash.
func ParseDirectory(text string) (URL, error) {
	if strings.ContainsAny(text, "?#") {
		return URL{}, errors.New("the URL of a directory cannot have a query or a fragment")
	}
	return ParseURL(strings.TrimSuffix(text, "/") + "/")
}

// Authority returns the host, and the port unless it is the default.
func (u URL) Authority() string {
	if u.Port == 80 {
		return u.Host
	}
	return u.Host + ":" + strconv.Itoa(u.Port)
}

// Resolve returns the URL of a file beside u, or of an absolute path on its host.
func (u URL) Resolve(reference string) URL {
	if !strings.HasPrefix(reference, "/") {
		path, _, _ := strings.Cut(u.Path, "?")
		reference = path[:strings.LastIndex(path, "/")+1] + reference
	}
	u.Path = reference
	return u
}

// Follow returns the target of a redirect from u (RFC 3986, section 5.2).
func (u URL) Follow(location string) (URL, error) {
	location, _, _ = strings.Cut(location, "#")
	path, query, hasQuery := strings.Cut(location, "?")
	scheme, rest, hasColon := strings.Cut(path, ":")
	switch {
	case hasColon && !strings.Contains(scheme, "/"):
		path = strings.ToLower(scheme) + ":" + rest
	case strings.HasPrefix(path, "//"):
		path = "http:" + path
	case location == "":
		return u, nil
	case path == "":
		path, _, _ = strings.Cut(u.String(), "?")
	default:
		path = u.Resolve(path).String()
	}
	target, err := ParseURL(path)
	if err != nil {
		return URL{}, err
	}
	target.Path = withoutDots(target.Path)
	if hasQuery {
		target.Path += "?" + query
	}
	return ParseURL(target.String()) // which checks the query too
}

// withoutDots resolves the segments . and .. of an absolute path. Unlike path.Clean, it keeps all
// other slashes, on which the signature of a URL depends.
func withoutDots(path string) string {
	var kept []string
	segments := strings.Split(path, "/")[1:]
	for i, segment := range segments {
		if segment == ".." && len(kept) > 0 {
			kept = kept[:len(kept)-1]
		}
		switch {
		case segment != "." && segment != "..":
			kept = append(kept, segment)
		case i == len(segments)-1:
			kept = append(kept, "")
		}
	}
	return "/" + strings.Join(kept, "/")
}

func (u URL) String() string { return "http://" + u.Authority() + u.Path }
