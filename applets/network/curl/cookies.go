package curl

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A jar holds cookies in the order in which they are sent.
type jar struct {
	cookies []cookie
	fixed   string // from -b NAME=VALUE: sent everywhere, never saved
}

type cookie struct {
	domain, path, name, value string
	subdomains, secure        bool
	expires                   int64 // seconds since 1970; 0: when curl ends
}

// openJar reads -b: a list of cookies, or a file that -c wrote.
func openJar(text string) (*jar, error) {
	j := &jar{}
	if text == "" || strings.Contains(text, "=") {
		j.fixed = text
		return j, nil
	}
	file, err := os.Open(text)
	if err != nil {
		return j, nil // as curl: a file that is not there yet holds no cookies
	}
	defer file.Close()
	lines := bufio.NewScanner(file)
	for lines.Scan() {
		line := strings.TrimPrefix(lines.Text(), "#HttpOnly_")
		fields := strings.Split(line, "\t")
		if strings.HasPrefix(line, "#") || len(fields) != 7 {
			continue
		}
		expires, _ := strconv.ParseInt(fields[4], 10, 64)
		j.cookies = append(j.cookies, cookie{
			strings.TrimPrefix(fields[0], "."), fields[2], fields[5], fields[6],
			fields[1] == "TRUE", fields[3] == "TRUE", expires,
		})
	}
	return j, lines.Err()
}

func (c cookie) matches(target *url.URL) bool {
	host := strings.ToLower(target.Hostname())
	return (host == c.domain || c.subdomains && strings.HasSuffix(host, "."+c.domain)) &&
		(target.Path == c.path || strings.HasPrefix(target.Path, strings.TrimSuffix(c.path, "/")+"/")) &&
		(!c.secure || target.Scheme == "https")
}

// header is the Cookie header for a URL.
func (j *jar) header(target *url.URL) string {
	var pairs []string
	for _, c := range j.cookies {
		if c.matches(target) && (c.expires == 0 || c.expires > time.Now().Unix()) {
			pairs = append(pairs, c.name+"="+c.value)
		}
	}
	if j.fixed != "" {
		pairs = append(pairs, j.fixed)
	}
	return strings.Join(pairs, "; ")
}

// update takes the cookies that an answer sets (RFC 6265, section 5.3).
func (j *jar) update(from *url.URL, response *http.Response) {
	for _, set := range response.Cookies() {
		host := strings.ToLower(from.Hostname())
		c := cookie{domain: host, path: set.Path, name: set.Name, value: set.Value, secure: set.Secure}
		if domain := strings.ToLower(strings.TrimPrefix(set.Domain, ".")); domain != "" {
			// A host may speak for the domain above it, not for a whole top-level one.
			if domain != host && (!strings.HasSuffix(host, "."+domain) || !strings.Contains(domain, ".")) {
				continue
			}
			c.domain, c.subdomains = domain, true
		}
		if !strings.HasPrefix(c.path, "/") {
			c.path = from.Path[:max(1, strings.LastIndex(from.Path, "/"))]
		}
		switch {
		case set.MaxAge > 0:
			c.expires = time.Now().Unix() + int64(set.MaxAge)
		case set.MaxAge < 0:
			c.expires = 1
		case !set.Expires.IsZero():
			c.expires = set.Expires.Unix()
		}
		j.put(c)
	}
}

func (j *jar) put(c cookie) {
	for i, old := range j.cookies {
		if old.domain == c.domain && old.path == c.path && old.name == c.name {
			j.cookies[i] = c
			return
		}
	}
	j.cookies = append(j.cookies, c)
	// The longest path goes first, as RFC 6265 asks in section 5.4.
	slices.SortStableFunc(j.cookies, func(a, b cookie) int { return len(b.path) - len(a.path) })
}

// save writes the format that browsers once had, and that curl reads.
func (j *jar) save(name string, standard io.Writer) error {
	out := standard
	if name != "-" {
		file, err := os.OpenFile(name, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
		if err != nil {
			return err
		}
		defer file.Close()
		out = file
	}
	yes := func(b bool) string { return strings.ToUpper(strconv.FormatBool(b)) }
	text := "# Netscape HTTP Cookie File\n\n"
	for _, c := range j.cookies {
		if c.expires != 0 && c.expires <= time.Now().Unix() {
			continue
		}
		domain := c.domain
		if c.subdomains {
			domain = "." + domain
		}
		text += strings.Join([]string{domain, yes(c.subdomains), c.path, yes(c.secure), fmt.Sprint(c.expires), c.name, c.value}, "\t") + "\n"
	}
	_, err := io.WriteString(out, text)
	return err
}
