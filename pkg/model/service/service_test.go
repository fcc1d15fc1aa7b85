package service

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
)

func describe(definitions []Definition, err error) string {
	if err != nil {
		return "error: " + err.Error()
	}
	var lines []string
	for _, d := range definitions {
		i, err := d.Instance("n1", []netip.Addr{netip.MustParseAddr("10.0.0.1")})
		if err != nil {
			return "error: " + err.Error()
		}
		lines = append(lines, strings.TrimSpace(fmt.Sprintf("%s %s %v %d/%s %s %s", d.Name, d.ID, i.Addresses, d.Port, d.Protocol, d.Check.Kind, d.Check.Argument)))
	}
	return strings.Join(lines, "; ")
}

func matches(got, want string) bool {
	fragment, failure := strings.CutPrefix(want, "error: ")
	return got == want || failure && strings.HasPrefix(got, "error: ") && strings.Contains(got, fragment)
}

func TestParse(t *testing.T) {
	for text, want := range map[string]string{
		"PORT=80": "web web [10.0.0.1] 80/tcp tcp",
		"\ufeff# a comment\r\n\r\n PORT = \"80\" \r\nNAME='www'\r\n": "www web [10.0.0.1] 80/tcp tcp",
		"PORT=53\nPROTOCOL=UDP":                     "web web [10.0.0.1] 53/udp none",
		"PORT=80\nCHECK=http":                       "web web [10.0.0.1] 80/tcp http /",
		"PORT=80\nCHECK=https\t/up?a=b":             "web web [10.0.0.1] 80/tcp https /up?a=b",
		"PORT=80\nCHECK=exec test \"$A\" = '#b'":    "web web [10.0.0.1] 80/tcp exec test \"$A\" = '#b'",
		"PORT=80\nADDRESS=0.0.0.0, 2001:db8::1":     "web web [10.0.0.1 2001:db8::1] 80/tcp tcp",
		"PORT=80\nADDRESS=::ffff:10.0.0.9":          "web web [10.0.0.9] 80/tcp tcp",
		"PORT=80\nADDRESS=::":                       "error: the node has no address",
		"PORT=80\nADDRESS=127.0.0.1":                "error: line 2: ADDRESS: other nodes cannot reach",
		"PORT=80\nADDRESS=,":                        "error: give 1 to 16",
		"":                                          "error: PORT is missing",
		"PORT=0":                                    "error: not a port",
		"PORT=65536":                                "error: not a port",
		"PORT=80 # http":                            "error: not a port",
		"PORT=80\nPORT=81":                          "error: line 2: PORT is set twice",
		"port=80":                                   `error: unknown setting "port"`,
		"[Service]":                                 "error: is not KEY=VALUE",
		"PORT=80\nUNIT=":                            "error: UNIT has no value",
		"PORT=80\nUNIT=--now":                       "error: not the name of a unit",
		"PORT=80\nUNIT=web*":                        "error: not the name of a unit",
		"PORT=80\nNAME=Web":                         "error: invalid service name",
		"PORT=80\nNAME=a/b":                         "error: invalid service name",
		"PORT=80\nCHECK=http http://example.org/":   "error: not a path",
		"PORT=80\nCHECK=http @example.org/":         "error: not a path",
		"PORT=80\nCHECK=tcp 81":                     "error: takes no argument",
		"PORT=80\nCHECK=exec":                       "error: needs a command",
		"PORT=80\nCHECK=container":                  "error: only in a container's labels",
		"PORT=80\nINTERVAL=5":                       "error: not a duration",
		"PORT=80\nTIMEOUT=1ms":                      "error: not a duration",
		"PORT=80\nFAILURES=0":                       "error: not a number",
		"PORT=80\nPROCESS=1:2x":                     "error: not PID:STARTTIME",
		"P\x00O\x00":                                "error: not UTF-8",
		strings.Repeat("#", 64<<10) + "\nPORT=80\n": "error: larger than 64 KiB",
	} {
		d, err := Parse("web", text)
		if got := describe([]Definition{d}, err); !matches(got, want) {
			t.Errorf("%.60q: got %q, want %q", text, got, want)
		}
	}
}

// container takes ports as CONTAINER/PROTOCOL=ADDRESS:PORT, and labels without their prefix.
func container(name, ports string, labels ...string) Container {
	c := Container{Name: name, Labels: map[string]string{}, HostNetwork: ports == "host"}
	for word := range strings.FieldsSeq(strings.TrimPrefix(ports, "host")) {
		inner, host, _ := strings.Cut(word, "=")
		number, protocol, _ := strings.Cut(inner, "/")
		port, _ := parsePort(number)
		c.Bindings = append(c.Bindings, Binding{port, Protocol(protocol), netip.MustParseAddrPort(host)})
	}
	for _, label := range labels {
		key, value, _ := strings.Cut(label, "=")
		if !strings.HasPrefix(key, "com.") {
			key = LabelPrefix + key
		}
		c.Labels[key] = value
	}
	return c
}

func TestContainerDefinitions(t *testing.T) {
	const one, two = "80/tcp=0.0.0.0:8080 80/tcp=[::]:8080", "443/tcp=0.0.0.0:443 80/tcp=0.0.0.0:80"
	checked := container("web", one)
	checked.HasCheck = true
	many := container("web", "")
	for port := range uint16(MaxPorts + 1) {
		many.Bindings = append(many.Bindings, Binding{port + 1, TCP, netip.AddrPortFrom(netip.IPv4Unspecified(), port+1)})
	}
	random := rand.New(rand.NewPCG(1, 2))
	for _, test := range []struct {
		Container
		want string
	}{
		{container("web", one), "web web:8080 [10.0.0.1] 8080/tcp tcp"},
		{checked, "web web:8080 [10.0.0.1] 8080/tcp container"},
		{container("systemd-web", one), "web systemd-web:8080 [10.0.0.1] 8080/tcp tcp"},
		{container("Bold_Wu.2_", one), "bold-wu-2 Bold_Wu.2_:8080 [10.0.0.1] 8080/tcp tcp"},
		{container("shop-db-2", one, "com.docker.compose.project=shop", "com.docker.compose.service=db"), "shop-db shop-db-2:8080 [10.0.0.1] 8080/tcp tcp"},
		{container("web", one, "name=www", "check=exec true", "ignore=false"), "www web:8080 [10.0.0.1] 8080/tcp exec true"},
		{container("web", one, "ignore=true"), ""},
		{container("web", ""), ""},
		{container("web", "80/tcp=127.0.0.1:80"), ""},
		{container("web", "80/tcp=10.9.0.1:80"), "web web:80 [10.9.0.1] 80/tcp tcp"},
		{container("web", two, "check=http /up"), "web web:80 [10.0.0.1] 80/tcp http /up; web-443 web:443 [10.0.0.1] 443/tcp tcp"},
		{container("web", two, "port=443"), "web-80 web:80 [10.0.0.1] 80/tcp tcp; web web:443 [10.0.0.1] 443/tcp tcp"},
		{container("web", two, "80.ignore=1", "443.check=https", "443.name=tls"), "tls web:443 [10.0.0.1] 443/tcp https /"},
		{container("ns", "53/udp=0.0.0.0:5353 53/tcp=0.0.0.0:5353", "check=tcp"), "ns ns:5353 [10.0.0.1] 5353/tcp tcp; ns ns:5353:udp [10.0.0.1] 5353/udp none"},
		{container("web", "host"), ""},
		{container("web", "host", "port=80"), "web web:80 [10.0.0.1] 80/tcp tcp"},
		{container("web", "host", "name=www"), "error: publishes no port"},
		{container("web", "80/udp=0.0.0.0:80", "check=http"), "error: needs a TCP port"},
		{container("web", one, "port=8080"), "error: names port 8080"},
		{container("web", one, "nmae=www"), "error: unknown label"},
		{container("web", one, "name=a.b"), "error: invalid service name"},
		{container("web", one, "ignore=maybe"), "error: neither true nor false"},
		{container("web", one, "check=container"), "error: has no HEALTHCHECK"},
		{container(strings.Repeat("a", 63), one), "error: set the label io.corebox.service.name"},
		{many, "error: more than 32"},
	} {
		first, err := test.Definitions()
		if got := describe(first, err); !matches(got, test.want) {
			t.Errorf("%s %v: got %q, want %q", test.Name, test.Labels, got, test.want)
		}
		// The engine lists ports in any order, and a difference would restart the checks.
		random.Shuffle(len(test.Bindings), func(i, j int) { test.Bindings[i], test.Bindings[j] = test.Bindings[j], test.Bindings[i] })
		if again, _ := test.Definitions(); !reflect.DeepEqual(again, first) {
			t.Errorf("%s: the order of ports changes %v to %v", test.Name, first, again)
		}
	}
}

func TestHealthIsASuccessAmongTheLastResults(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	for limit := 1; limit <= 4; limit++ {
		var h Health
		var results []bool
		for range 500 {
			results = append(results, random.IntN(3) == 0)
			h = h.After(results[len(results)-1], limit)
			if want := slices.Contains(results[max(0, len(results)-limit):], true); h.Passing != want {
				t.Fatalf("limit %d: passing is %v after %v", limit, h.Passing, results)
			}
		}
	}
}

func FuzzDecode(f *testing.F) {
	const good = `{"service":"web","node":"n1","id":"a","addresses":["10.0.0.1"],"port":80,"protocol":"tcp","newer":1}`
	if _, err := Decode([]byte(Prefix+"web/n1/a"), []byte(good)); err != nil {
		f.Fatal(err)
	}
	f.Add(good)
	for _, edit := range [][2]string{{"web", "db"}, {"80", "0"}, {"tcp", "sctp"}, {`"10.0.0.1"`, ""}, {"10.0.0.1", ""}, {"10.0.0.1", "fe80::1%<b>"}, {"{", ""}} {
		bad := strings.Replace(good, edit[0], edit[1], 1)
		if _, err := Decode([]byte(Prefix+"web/n1/a"), []byte(bad)); err == nil {
			f.Errorf("accepted %s", bad)
		}
		f.Add(bad)
	}
	f.Fuzz(func(t *testing.T, value string) {
		if i, err := Decode([]byte(Prefix+"web/n1/a"), []byte(value)); err == nil {
			if again, err := Decode([]byte(i.Key()), []byte(i.Encode())); err != nil || !reflect.DeepEqual(again, i) {
				t.Errorf("%v comes back as %v, %v", i, again, err)
			}
		}
	})
}

// Whatever a file or a label declares, every node can decode.
func FuzzDefinitions(f *testing.F) {
	f.Add("PORT=80\nCHECK=http /a\nADDRESS=::1", "name", "www")
	f.Add("PORT=1\nPROCESS=1:2\nUNIT=a@b.service", "80.check", "exec true")
	f.Fuzz(func(t *testing.T, text, label, value string) {
		definitions, _ := container("web", "80/tcp=0.0.0.0:80 81/udp=0.0.0.0:81", label+"="+value).Definitions()
		if d, err := Parse("web", text); err == nil {
			definitions = append(definitions, d)
		}
		for _, d := range definitions {
			i, err := d.Instance("n1", []netip.Addr{netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("fd00::1")})
			if err == nil {
				_, err = Decode([]byte(i.Key()), []byte(i.Encode()))
			}
			if err != nil {
				t.Errorf("%+v: %v", d, err)
			}
		}
	})
}
