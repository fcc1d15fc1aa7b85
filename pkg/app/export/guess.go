package export

import (
	"bytes"
	"cmp"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file is for a revision without Inputs. It compares the Compose files with the definitions that were made from them.

// A document has the keys of a Compose file that lead to its inputs.
type document struct {
	Settings struct {
		Context string
		EnvFile string `yaml:"env-file"`
	} `yaml:"x-corebox"`
	Services map[string]struct {
		Image       string
		Profiles    []string
		Environment yaml.Node
		EnvFile     yaml.Node `yaml:"env_file"`
	}
	Secrets, Configs map[string]struct{ File, Environment string }
}

// A guess collects Inputs.
type guess struct {
	project.Inputs
	written  map[string]map[string]bool // the names in "environment", by service
	envFiles map[string]string          // the first env_file, by service
}

// GuessInputs finds the variables that are in images and environments, and the env files, configs and secrets. It misses
// other variables, and included files. A service's variables from several env files are all in the first.
func GuessInputs(source []byte, services []project.Service) project.Inputs {
	g := guess{written: map[string]map[string]bool{}, envFiles: map[string]string{}}
	g.Inputs = project.Inputs{EnvFile: ".env", Variables: map[string]string{}, Files: map[string][]byte{}, Origins: map[string]string{}}
	for documents := yaml.NewDecoder(bytes.NewReader(source)); ; {
		var whole yaml.Node
		if documents.Decode(&whole) != nil {
			break
		}
		var d document
		_ = whole.Decode(&d) // it leaves out a value of another type
		g.readProject(d, services)
		for _, s := range services {
			g.readService(d, s)
		}
	}
	byFile := map[string]map[string]string{}
	for _, s := range services {
		file := g.envFiles[s.Name]
		if file == "" {
			continue
		}
		own := s.Environment()
		maps.DeleteFunc(own, func(name, _ string) bool { return g.written[s.Name][name] })
		if byFile[file] == nil {
			byFile[file] = map[string]string{}
		}
		maps.Copy(byFile[file], own)
	}
	for file, variables := range byFile {
		if file == g.EnvFile { // so it has had the project's variables too
			maps.Copy(variables, g.Variables)
			g.EnvFileSuffices = true
		}
		g.Files[file] = envFile(variables)
	}
	return g.Inputs
}

func (g *guess) readProject(d document, services []project.Service) {
	g.EnvFile = path.Clean(cmp.Or(d.Settings.EnvFile, g.EnvFile))
	g.RefusesEnvFiles = g.RefusesEnvFiles || d.Settings.Context != "" || d.Settings.EnvFile != ""
	for key, config := range d.Configs {
		if config.File != "" {
			g.Origins["configs/"+key] = path.Clean(config.File)
		}
	}
	for key, secret := range d.Secrets {
		if secret.File != "" {
			g.Origins["secrets/"+key] = path.Clean(secret.File)
		}
		for _, s := range services {
			if value, isSet := s.Variables["COREBOX_SECRET_"+key]; isSet && secret.Environment != "" {
				g.Variables[secret.Environment] = value
			}
		}
	}
}

func (g *guess) readService(d document, s project.Service) {
	written := d.Services[s.Name]
	if len(written.Profiles) > 0 && !slices.Contains(g.Profiles, written.Profiles[0]) {
		g.Profiles = append(g.Profiles, written.Profiles[0])
	}
	if len(s.Images) > 0 {
		g.match(written.Image, s.Images[0].Name)
	}
	if file := firstEnvFile(written.EnvFile); file != "" && g.envFiles[s.Name] == "" {
		g.envFiles[s.Name] = path.Clean(file)
	}
	if g.written[s.Name] == nil {
		g.written[s.Name] = map[string]bool{}
	}
	environment := s.Environment()
	for name, template := range templatesIn(written.Environment) {
		g.written[s.Name][name] = true
		if value, isSet := environment[name]; isSet {
			g.match(template, value)
		}
	}
}

// templatesIn takes both forms of "environment". A name without a value stands for the variable of that name.
func templatesIn(environment yaml.Node) map[string]string {
	var list []string
	var mapping map[string]*string
	_, _ = environment.Decode(&list), environment.Decode(&mapping) // one of them fails
	all := map[string]string{}
	for name, value := range mapping {
		all[name] = *cmp.Or(value, new("$"+name))
	}
	for _, item := range list {
		name, value, hasValue := strings.Cut(item, "=")
		if !hasValue {
			value = "$" + name
		}
		all[name] = value
	}
	return all
}

func firstEnvFile(files yaml.Node) string {
	var list []yaml.Node
	if files.Decode(&list) == nil && len(list) > 0 {
		files = list[0]
	}
	var short string
	var long struct{ Path string }
	_, _ = files.Decode(&short), files.Decode(&long) // one of them fails
	return cmp.Or(short, long.Path)
}

// match finds the values with which a template gives a text. A variable that stands alone is certain, and so wins.
func (g *guess) match(template, text string) {
	references := regexp.MustCompile(`\$(?:\$|(\w+)|\{(\w+)(?::?-([^}]*)|[^}]*)\})`)
	var names, defaults []string
	pattern := "(?s)^"
	literals := references.Split(template, -1)
	for i, found := range references.FindAllStringSubmatch(template, -1) {
		pattern += regexp.QuoteMeta(literals[i])
		if name := found[1] + found[2]; name != "" {
			pattern += "(.*?)"
			names, defaults = append(names, name), append(defaults, found[3])
		} else {
			pattern += `\$`
		}
	}
	whole, err := regexp.Compile(pattern + regexp.QuoteMeta(literals[len(literals)-1]) + "$")
	if err != nil {
		return
	}
	values := whole.FindStringSubmatch(text)
	for i := 1; i < len(values); i++ {
		_, isKnown := g.Variables[names[i-1]]
		isSet := values[i] != defaults[i-1]
		if isSet && (!isKnown || len(names) == 1) {
			g.Variables[names[i-1]] = values[i]
		}
	}
}
