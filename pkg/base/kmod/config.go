package kmod

import (
	"os"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/dropin"
)

// Config is what modprobe.d and the kernel's command line say about modules.
type Config struct {
	aliases     []alias
	options     map[string][]string
	install     map[string]string // commands to run instead of loading
	remove      map[string]string // and instead of removing
	softDepends map[string]softDepends
	notByAlias  map[string]bool // blacklisted
}

type alias struct{ pattern, module string }

// softDepends are aliases that are loaded before or after a module, if they are there.
type softDepends struct{ before, after []string }

// ConfigDirs returns where modprobe.d is, the strongest first: a file hides those of the
// same name in the folders behind.
func ConfigDirs() []string {
	return []string{"/etc/modprobe.d", "/run/modprobe.d", "/usr/local/lib/modprobe.d", "/usr/lib/modprobe.d", "/lib/modprobe.d"}
}

// ReadConfig reads the files in dirs (package dropin) and then the kernel's command line.
func ReadConfig(dirs []string, commandLine string) (Config, error) {
	c := Config{
		options: map[string][]string{}, install: map[string]string{}, remove: map[string]string{},
		softDepends: map[string]softDepends{}, notByAlias: map[string]bool{},
	}
	files, err := dropin.Files(dirs)
	if err != nil {
		return c, err
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return c, err
		}
		c.parse(string(text))
	}
	c.parseCommandLine(commandLine)
	return c, nil
}

// parse reads modprobe.d(5). Directives that are not known are passed over, as they are
// by other readers: a newer file must not stop a machine from loading its drivers.
func (c *Config) parse(text string) {
	text = strings.ReplaceAll(text, "\\\n", " ")
	for line := range strings.Lines(text) {
		f := strings.Fields(line)
		if len(f) < 2 || strings.HasPrefix(f[0], "#") {
			continue
		}
		name, rest := Normal(f[1]), strings.Join(f[2:], " ")
		switch f[0] {
		case "alias":
			c.aliases = append(c.aliases, alias{name, Normal(rest)})
		case "blacklist":
			c.notByAlias[name] = true
		case "options":
			c.options[name] = append(c.options[name], rest)
		case "install":
			c.install[name] = rest
		case "remove":
			c.remove[name] = rest
		case "softdep":
			addFirst(c.softDepends, f)
		}
	}
}

// addFirst reads the words of a softdep line, unless there was one for the module.
func addFirst(all map[string]softDepends, line []string) {
	name := Normal(line[1])
	if _, ok := all[name]; !ok {
		all[name] = parseSoftDepends(line[2:])
	}
}

func parseSoftDepends(words []string) softDepends {
	var s softDepends
	list := new([]string) // words before the first "pre:" or "post:" mean nothing
	for _, word := range words {
		switch word {
		case "pre:":
			list = &s.before
		case "post:":
			list = &s.after
		default:
			*list = append(*list, word)
		}
	}
	return s
}

// parseCommandLine takes module.parameter=value and modprobe.blacklist=a,b.
func (c *Config) parseCommandLine(line string) {
	for word := range strings.FieldsSeq(line) {
		name, value, hasValue := strings.Cut(word, "=")
		module, parameter, ok := strings.Cut(name, ".")
		switch {
		case !ok || module == "":
		case module == "modprobe" && parameter == "blacklist":
			for banned := range strings.SplitSeq(value, ",") {
				c.notByAlias[Normal(banned)] = true
			}
		case hasValue:
			c.options[Normal(module)] = append(c.options[Normal(module)], parameter+"="+value)
		default:
			c.options[Normal(module)] = append(c.options[Normal(module)], parameter)
		}
	}
}
