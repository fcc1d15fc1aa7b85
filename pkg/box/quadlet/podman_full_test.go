//go:build full

package quadlet_test

import (
	"compress/gzip"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/quadlet"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

var (
	furtherFiles = flag.String("quadlet.files", "testdata/files", "a directory of Quadlet files to compare with podman, with a directory for each project")
	cases        = flag.Int("quadlet.cases", 400, "the number of generated files to compare with podman")
)

// manual returns the keys of podman-systemd.unit(5) by section, each with the manual's examples of values.
func manual(t *testing.T) map[string]map[string][]string {
	packed, err := os.ReadFile(ofPodman(t, "usr/share/man/man5/podman-systemd.unit.5.gz"))
	require.NoError(t, err)
	page, err := gzip.NewReader(strings.NewReader(string(packed)))
	require.NoError(t, err)
	text, err := io.ReadAll(page)
	require.NoError(t, err)
	sections := map[string]map[string][]string{}
	for chapter := range strings.SplitSeq(strings.NewReplacer(`\&`, "", `\-`, "-").Replace(string(text)), "\n.SH ") {
		title := regexp.MustCompile(`^\w+ \w+ \[(\w+)\]\n`).FindStringSubmatch(chapter)
		if title == nil {
			continue
		}
		keys := map[string][]string{}
		for _, key := range regexp.MustCompile(`(?m)^\.SS \\fB(\w+)=`).FindAllStringSubmatch(chapter, -1) {
			keys[key[1]] = nil
			for _, example := range regexp.MustCompile(`(?m)^`+key[1]+`=([^\t\n]+)`).FindAllStringSubmatch(chapter, -1) {
				keys[key[1]] = append(keys[key[1]], example[1])
			}
		}
		sections[title[1]] = keys
	}
	require.Greater(t, len(sections["Container"]), 80, "the manual has another format")
	require.GreaterOrEqual(t, len(sections), 9)
	return sections
}

// samples are values as users write them, separated by " | ". The manual's own often are placeholders.
var samples = map[string]string{
	"AddCapability": "NET_ADMIN CAP_SYS_TIME", "AddDevice": "/dev/null:/dev/a:r | -/dev/null", "AddHost": "a;b:10.0.0.1 | host.containers.internal:10.0.0.1 | six:::1",
	"Annotation": "a=b", "BuildArg": "A=1 B=2", "ContainerName": "web | %p-web", "Device": "/srv/a b", "Driver": "local | macvlan",
	"Entrypoint":  `/bin/sh | ["sh", "-c"] | sh -c | "/a b"`,
	"Environment": `A=1 B=2 | A=3 | "A=b c" | A="b c" | A='b "c"' | A=%n$B | A= | TERM | A=a\tb\x41\\ | A=it's | A=\d | A=é`, "EnvironmentFile": "a.env /b.env | %h/a | %%a | \"a b\"",
	"Exec": `serve --now | sh -c "a && b" | a "" b | echo $$A ${B} 100%% | a\sb | "a"b'c' | a\r`, "File": "Containerfile | /srv/Containerfile | below/Containerfile",
	"Gateway": "10.0.0.1", "Group": "8", "IPRange": "10.0.0.0/25", "HealthOnFailure": "kill | stop | restart", "HealthInterval": "1s | disable",
	"HealthCmd": `test -e /a | ["/check"] | ["a", "b c"] | CMD a b | cmd-shell a || b | none | ["CMD-SHELL", "a", "b"] | sh -c "a" | ["$A"]`,
	"Image":     "base.image | base.build | docker://example.org/a | missing.image", "ImageTag": "localhost/other", "Label": `a=b c=d | a=e | "rule=Host(` + "`a`" + `) && b" | a`,
	"LogOpt": "max-size=1m max-file=2", "Memory": "1g",
	"Mount": "type=bind,src=./a,dst=/a,ro | type=bind,source=/a,destination=/run,ro=false,relabel=shared | source=data.volume,dest=/b,subpath=c | " +
		"type=tmpfs,dst=/c,tmpfs-size=1m,tmpfs-mode=700 | type=tmpfs,target=/d,notmpcopyup,U=true | type=image,src=base.image,dst=/e | type=volume,dst=/f type=volume,dst=/g",
	"Network":      "lan.network | lan.network:ip=10.0.0.2,alias=a,mac=02:00:00:00:00:01 | other | host | none | podman | db.container | container:db | each@.network",
	"NetworkAlias": "www", "Notify": "healthy | Healthy | conmon", "Options": "mtu=1400 | isolate=true | ro | mode=unmanaged",
	"PodmanArgs": "--label x=y | --tmpfs /h | --read-only | --stop-timeout=200 | --tmpfs=/i:noexec | --tz=UTC", "PublishPort": "80:80 | [::1]::80/udp | ${PORT}:80",
	"Pull": "newer | always | missing", "ReloadCmd": `kill -HUP "1"`, "Secret": "a | b,type=env,target=B | c,target=/c,uid=1,gid=2,mode=0400 d | id=a,src=/a",
	"SetWorkingDirectory": "unit | file | File | /srv | below | https://example.org/a.git", "StopTimeout": "60 | 600 | -1", "Subnet": "10.1.0.0/24",
	"Sysctl": `a=1 b="2 3" | a=b\c`, "Timezone": "Asia/Tokyo | local | Mars/Base", "Tmpfs": "/tmp | /run/:size=1m,noexec | /a:notmpcopyup,mode=700", "Type": "tmpfs | bind",
	"GroupAdd": "video", "UserNS": "host", "ImageVolume": "bind", "TLSVerify": "true", "IPAMDriver": "host-local",
	"User": "7 | web", "Volume": "data.volume:/data:ro,Z | ./a:/tmp | /a b:/b | /var/tmp | %h/a:/c | named:/d | each@.volume:/e | ..:/f",
}

// bases are valid files, to which the tests add lines.
var bases = map[string]string{
	"Container": "Image=example.org/web\nUser=1\nGroup=2\n", "Volume": "Device=/dev/a\nType=ext4\n", "Network": "Subnet=10.0.0.0/24\n",
	"Image": "Image=example.org/web\nArch=arm\n", "Build": "ImageTag=localhost/web\nArch=arm\nSetWorkingDirectory=unit\n",
}

// withNeighbours adds the files that the text of others names.
func withNeighbours(f files) files {
	text := f.String()
	for name, neighbour := range (files{
		"lan.network": "[Network]\nNetworkName=lan", "data.volume": "[Volume]", "each@.volume": "[Volume]", "each@.network": "[Network]",
		"db.container": "[Container]\nImage=example.org/db\nServiceName=database", "base.image": "[Image]\nImage=example.org/base",
		"base.build": "[Build]\nImageTag=localhost/a\nImageTag=localhost/b\nSetWorkingDirectory=unit",
	}) {
		if strings.Contains(text, name) {
			f[name] = neighbour
		}
	}
	return f
}

func valuesFor(key string, examples []string) []string {
	if samples[key] != "" {
		return slices.Concat(examples, strings.Split(samples[key], " | "))
	}
	if len(examples) == 0 {
		return []string{"1"}
	}
	return examples
}

func TestEveryKeyOfPodmansManual(t *testing.T) {
	var works, isNamed []string
	for section, keys := range manual(t) {
		name, start := "x."+strings.ToLower(section), "["+section+"]\n"+bases[section]
		if section == "Quadlet" {
			name, start = "x.container", "[Container]\n"+bases["Container"]+"[Quadlet]\n"
		}
		if section == "Container" {
			start += "Network=first\n"
		}
		for key, examples := range keys {
			values := slices.Clone(valuesFor(key, examples))
			values = append(values, "", `"`+values[0]+`"`)
			if values[0] == "true" || values[0] == "false" {
				values = append(values, "true", "false", "YES", "y")
			}
			hasWorked := false
			t.Run(section+"/"+key, func(t *testing.T) {
				for _, value := range values {
					v := judge(t, withNeighbours(files{name: start + key + "=" + value + "\n"}))
					hasWorked = hasWorked || value != "" && !v.named[name]
				}
			})
			if hasWorked {
				works = append(works, section+"."+key)
			} else {
				isNamed = append(isNamed, section+"."+key)
			}
		}
	}
	slices.Sort(isNamed)
	t.Logf("%d keys work, and %d are always named: %s", len(works), len(isNamed), isNamed)
	require.GreaterOrEqual(t, len(works), 110, "naming a key is no way to pass")
}

// A writer makes files in which the same settings are spelled in many ways.
type writer struct {
	*rand.Rand
	keys map[string]map[string][]string
}

func (w writer) pick(choices ...string) string { return choices[w.IntN(len(choices))] }

func (w writer) setting(key, value string) string {
	switch w.IntN(12) {
	case 0:
		value = ""
	case 1:
		value = `"` + value + `"`
	case 2:
		if key != "PodmanArgs" { // in which it could change the name of an option
			value += w.pick("%i", "%N", "${X}", "%%")
		}
	case 3, 4:
		at := w.IntN(len(value) + 1)
		if space := strings.Index(value, " "); space >= 0 && w.IntN(3) > 0 {
			at = space + 1
		}
		if !strings.HasSuffix(value[:at], `\`) && !strings.Contains(value, "é") {
			value = value[:at] + w.pick("\\\n", "\\\n  ", "\\ \n\t", "\\\n# a comment\n ", "\\\n\n  ", "\\\n; another \\\n") + value[at:]
		}
	}
	return w.pick("", "", " ") + key + w.pick("=", "=", " = ") + value + w.pick("\n", "\n", " \n", "\r\n", "\n\n", "\n# a comment \\\n")
}

func (w writer) sections(section string) string {
	text := "[" + section + "]\n"
	keys := slices.Sorted(maps.Keys(w.keys[section]))
	for range w.IntN(5) {
		key := w.pick(keys...)
		for try := 0; try < 2 && samples[key] == ""; try++ {
			key = w.pick(keys...)
		}
		for range 1 + w.IntN(3) {
			text += w.setting(key, w.pick(valuesFor(key, w.keys[section][key])...))
		}
	}
	for range w.IntN(4) {
		command := w.pick("ExecStartPre", "ExecStartPost", "ExecReload", "ExecStop", "ExecStopPost", "ExecCondition")
		text += w.pick(
			"[Service]\n"+command+"="+w.pick("", "/bin/a %n", "-/bin/b \\\n  c"), "[Service]\n"+command+"=/bin/d",
			"[Service]\n"+w.pick("Type=oneshot", "Type=oneshot\nExecStart=/bin/e", "Restart=always", "TimeoutStopSec=5", "RemainAfterExit=no", "Environment=X=1"),
			"[Unit]\n"+w.pick("After", "Requires", "PartOf", "Description")+"="+w.pick("db.container", "a.service lan.network", "gone.volume"),
			"[Install]\n"+w.pick("WantedBy=a.target \"b.target\"", "WantedBy=", "RequiredBy=c.target", "Alias=other.service", "DefaultInstance=one"),
			"[Quadlet]\nDefaultDependencies="+w.pick("", "false", "true"),
		) + "\n"
	}
	return text
}

func TestGeneratedFilesMeanWhatTheyDoToPodman(t *testing.T) {
	seed, keys, judged, compared := need.Seed(t), manual(t), 0, 0
	for i := range *cases {
		w := writer{rand.New(rand.NewPCG(seed, uint64(i))), keys}
		section := w.pick("Container", "Container", "Container", "Container", "Volume", "Network", "Image", "Build")
		kind := strings.ToLower(section)
		stem := w.pick("web", "shop-web", "shop-web@")
		if section == "Container" && w.IntN(4) == 0 {
			stem = "shop-web@one"
		}
		name := w.pick("", "below/") + stem + "." + kind
		f := files{name: "[" + section + "]\n" + bases[section] + w.sections(section)}
		for range w.IntN(4) {
			dir := w.pick("", "below/") + w.pick(stem+".", "shop-.", "shop-@.", "shop-web@.", "other.") + kind + ".d/"
			f[dir+w.pick("10.conf", "20.conf", "30.txt")] = w.sections(section)
		}
		if strings.HasPrefix(name, "below/") && w.IntN(8) == 0 { // it hides the one in the directory
			f[filepath.Base(name)] = "[" + section + "]\n" + bases[section]
			name = filepath.Base(name)
		}
		f = withNeighbours(f)
		if len(f) == 1 {
			f[kind+".d/10.conf"] = w.sections(section)
			f = withNeighbours(f)
		}
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			judged++
			if judge(t, f).compared[name] {
				compared++
			}
		})
	}
	t.Logf("%d of %d files gave a service to compare", compared, judged)
	require.GreaterOrEqual(t, compared, judged*3/4)
}

// TestFilesMeanWhatTheyDoToPodman judges each file with the drop-ins beside it, and the files of its project that it names.
func TestFilesMeanWhatTheyDoToPodman(t *testing.T) {
	projects, err := os.ReadDir(*furtherFiles)
	require.NoError(t, err)
	total := map[string]int{}
	for _, project := range projects {
		if !project.IsDir() {
			continue
		}
		all, counts := readProject(t, filepath.Join(*furtherFiles, project.Name())), map[string]int{}
		for name := range all {
			if filepath.Ext(name) == ".conf" {
				continue
			}
			t.Run(project.Name()+"/"+name, func(t *testing.T) {
				v, outcome := judge(t, gather(all, name)), "same"
				if base := filepath.Base(name); v.refused[base] {
					outcome = "named by an error"
				} else if v.named[base] {
					outcome = "named by a warning"
				}
				counts[outcome]++
				total[outcome]++
			})
		}
		t.Logf("%s: %v", project.Name(), counts)
	}
	t.Logf("in all: %v", total)
	require.NotZero(t, total["same"], "is there a directory for each project in %s?", *furtherFiles)
}

func readProject(t *testing.T, dir string) files {
	all, extensions := files{}, slices.Concat(quadlet.Extensions, quadlet.Unsupported, []string{".conf"})
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() || !slices.Contains(extensions, filepath.Ext(name)) {
			return err
		}
		text, err := os.ReadFile(filepath.Join(dir, name))
		all[name] = string(text)
		return err
	}))
	return all
}

func gather(all files, name string) files {
	f, dir := files{filepath.Base(name): all[name]}, filepath.Dir(name)
	names := slices.Sorted(maps.Keys(all))
	for _, other := range names {
		if filepath.Ext(other) == ".conf" && filepath.Dir(filepath.Dir(other)) == dir {
			f[filepath.Join(filepath.Base(filepath.Dir(other)), filepath.Base(other))] = all[other]
		}
	}
	for count := 0; count < len(f); {
		count = len(f)
		text := f.String()
		for _, other := range names {
			base := filepath.Base(other)
			_, isKnown := f[base]
			if filepath.Ext(base) != ".conf" && strings.Contains(text, base) && (!isKnown || filepath.Dir(other) == dir) {
				f[base] = all[other]
			}
		}
	}
	return f
}
