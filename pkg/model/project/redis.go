package project

import (
	"cmp"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// This file reads from a definition where Redis or Valkey keeps its keys. See the comments in their redis.conf.

// A RedisStorage has the settings that decide which file the server loads at its start. Its paths are in the container.
type RedisStorage struct {
	Snapshot   string `json:"snapshot"`
	Saves      bool   `json:"saves,omitempty"` // it writes the snapshot by itself, also when it stops
	AppendOnly bool   `json:"appendOnly,omitempty"`
	// The append-only files are in LogDir since version 7, and have been the one file Log before. Their names begin like that of Log.
	LogDir string `json:"logDir"`
	Log    string `json:"log"`
}

// IsCache reports whether the server saves nothing.
func (r RedisStorage) IsCache() bool { return !r.Saves && !r.AppendOnly }

// Logs returns a pattern for the append-only files, for people.
func (r RedisStorage) Logs() string { return path.Join(r.LogDir, path.Base(r.Log)) + ".*" }

// redisSettings has the last value of each directive.
type redisSettings struct {
	service Service
	values  map[string]string
	files   int  // that were read
	isBlind bool // a file of the project is in an Archive
}

// RedisStorage returns nil for another program, and if the settings cannot be known. It does not see a configuration
// file of the image or of the node.
func (s Service) RedisStorage() *RedisStorage {
	v := s.redisValues()
	if v == nil {
		return nil
	}
	dir := v["dir"]
	return &RedisStorage{
		Snapshot: path.Join(dir, v["dbfilename"]), Saves: v["save"] != "", AppendOnly: strings.EqualFold(v["appendonly"], "yes"),
		LogDir: path.Join(dir, v["appenddirname"]), Log: path.Join(dir, v["appendfilename"]),
	}
}

// EvictsAnyKey reports whether the service is known to be a Redis that may drop any key when its memory is full.
func (s Service) EvictsAnyKey() bool {
	return strings.HasPrefix(strings.ToLower(s.redisValues()["maxmemory-policy"]), "allkeys-")
}

func (s Service) redisValues() map[string]string {
	words, isRedis := s.redisArguments()
	if !isRedis {
		return nil
	}
	workingDir := cmp.Or(get[string](s, "working_dir"), "/data") // as in the official images
	settings := redisSettings{service: s, values: map[string]string{
		"dir": workingDir, "dbfilename": "dump.rdb", "save": "3600 1", "appendonly": "no", "appendfilename": "appendonly.aof", "appenddirname": "appendonlydir",
		"maxmemory-policy": "noeviction",
	}}
	variables := s.Environment()
	if strings.Contains(s.Repository(), "bitnami") {
		settings.takeBitnami(variables)
	}
	settings.takeArguments(words, workingDir)
	for _, name := range []string{"REDIS_ARGS", "REDIS_EXTRA_FLAGS", "VALKEY_EXTRA_FLAGS"} {
		if readsVariable(s, name) {
			settings.takeArguments(splitWords(variables[name]), workingDir)
		}
	}
	if settings.isBlind {
		return nil
	}
	settings.values["dir"] = pathIn(workingDir, settings.values["dir"])
	return settings.values
}

// readsVariable reports whether the entrypoint of a service's image passes a variable on. That of the image redis passes none.
func readsVariable(s Service, name string) bool {
	if name == "REDIS_ARGS" {
		return strings.HasPrefix(s.ImageName(), "redis-stack")
	}
	return s.ImageName() != "redis" || strings.Contains(s.Repository(), "bitnami")
}

func pathIn(dir, name string) string {
	if path.IsAbs(name) {
		return path.Clean(name)
	}
	return path.Join(dir, name)
}

// redisArguments returns the words after the server's name, which may be in a shell's script.
func (s Service) redisArguments() (arguments []string, isRedis bool) {
	words := slices.Concat(s.Entrypoint(), s.Command())
	isServer := func(word string) bool { return path.Base(word) == "redis-server" || path.Base(word) == "valkey-server" }
	if at := slices.IndexFunc(words, isServer); at >= 0 {
		return words[at+1:], true
	}
	for _, word := range words {
		if !strings.Contains(word, "-server") {
			continue
		}
		for line := range strings.Lines(strings.ReplaceAll(s.expand(word), "\\\n", " ")) {
			script := splitWords(line)
			if at := slices.IndexFunc(script, isServer); at >= 0 {
				return script[at+1:], true
			}
		}
	}
	hasImage := slices.Contains([]string{"redis", "valkey", "redis-stack", "redis-stack-server", "valkey-bundle"}, s.ImageName())
	isOption := func(word string) bool { return strings.HasPrefix(word, "--") || strings.HasSuffix(word, ".conf") }
	runsServer := len(words) == 0 || isOption(words[0]) || strings.HasSuffix(words[0], "/run.sh")
	return words, hasImage && runsServer
}

// expand replaces a service's variables in a script.
func (s Service) expand(script string) string {
	variables := s.Environment()
	return os.Expand(script, func(reference string) string {
		name, fallback, _ := strings.Cut(reference, ":-")
		return cmp.Or(variables[name], fallback)
	})
}

// splitWords removes quotes, and ends at a comment. A shell's operator is a word of its own.
func splitWords(line string) (words []string) {
	for _, match := range regexp.MustCompile(`"([^"]*)"|'([^']*)'|([;&|#]|[^\s;&|]+)`).FindAllStringSubmatch(line, -1) {
		if match[3] == "#" {
			break
		}
		words = append(words, cmp.Or(match[1:]...))
	}
	return words
}

// takeBitnami applies the defaults and the variables of Bitnami's images.
func (r *redisSettings) takeBitnami(variables map[string]string) {
	program := "redis"
	if strings.HasPrefix(r.service.ImageName(), "valkey") {
		program = "valkey"
	}
	prefix := strings.ToUpper(program) + "_"
	r.values["dir"] = cmp.Or(variables[prefix+"DATA_DIR"], "/bitnami/"+program+"/data")
	r.values["appendonly"] = cmp.Or(variables[prefix+"AOF_ENABLED"], "yes")
	r.values["save"] = variables[prefix+"RDB_POLICY"]
	for _, name := range []string{program + ".conf", "overrides.conf"} {
		r.takeFile("/opt/bitnami/" + program + "/mounted-etc/" + name)
	}
}

func (r *redisSettings) takeArguments(words []string, workingDir string) {
	if len(words) > 0 && !strings.HasPrefix(words[0], "--") {
		r.takeFile(pathIn(workingDir, words[0]))
	}
	for i, word := range words {
		if slices.Contains([]string{";", "&", "|"}, word) {
			return
		}
		option, isOption := strings.CutPrefix(word, "--")
		if !isOption {
			continue
		}
		directive := splitWords(option) // one argument may have the value too
		if i+1 < len(words) && !strings.HasPrefix(words[i+1], "--") {
			directive = append(directive, words[i+1])
		}
		r.take(directive)
	}
}

func (r *redisSettings) takeFile(name string) {
	const mostFiles = 16 // two may include each other
	r.files++
	if r.files > mostFiles {
		return
	}
	text, isMounted := r.service.textAt(name)
	if isMounted && r.service.Archive != nil {
		r.isBlind = true
		return
	}
	for line := range strings.Lines(strings.TrimPrefix(text, "\ufeff")) {
		r.take(splitWords(line))
	}
}

func (r *redisSettings) take(directive []string) {
	if len(directive) == 0 {
		return
	}
	name, value := strings.ToLower(directive[0]), ""
	if len(directive) > 1 {
		value = strings.Trim(directive[1], `"'`)
	}
	if name == "include" {
		r.takeFile(pathIn(r.values["dir"], value))
	}
	if _, matters := r.values[name]; matters {
		r.values[name] = value
	}
}

// textAt returns the content that the project has for an absolute path in a service's container.
func (s Service) textAt(name string) (text string, isMounted bool) {
	var sources []string
	for _, config := range get[[]struct{ Source, Target string }](s, "configs") {
		if name != pathIn("/", cmp.Or(config.Target, config.Source)) {
			continue
		}
		if content := field[struct{ Content string }](s.Resources["configs"], config.Source).Content; content != "" {
			return content, true
		}
		sources = append(sources, path.Join("configs", config.Source))
	}
	for _, secret := range get[[]struct{ Source, Target string }](s, "secrets") {
		if name == pathIn("/run/secrets", cmp.Or(secret.Target, secret.Source)) {
			sources = append(sources, path.Join("secrets", secret.Source))
		}
	}
	for _, m := range s.VolumeEntries() {
		rest, isBelow := strings.CutPrefix(name+"/", path.Clean(m.Target)+"/")
		source, isShipped := strings.CutPrefix(m.Source, "./"+FilesDir+"/")
		if isBelow && isShipped {
			sources = append(sources, path.Join(source, rest))
		}
	}
	f, isMounted := lists.Find(s.Files, func(f File) bool { return slices.Contains(sources, f.Path) })
	return string(f.Data), isMounted
}
