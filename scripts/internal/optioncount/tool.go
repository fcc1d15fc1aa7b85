package main

import (
	"regexp"
	"slices"
	"strings"
)

type argument int

const (
	none argument = iota
	required
	optional // only within the same word
)

// A tool is what its help says about its options.
type tool struct {
	name  string
	takes map[string]argument // by option, with its dashes
}

func parseHelp(name, help string) *tool {
	t := &tool{name, map[string]argument{"--help": none, "--version": none}}
	help, _, _ = strings.Cut(help, "\nExample")
	option := regexp.MustCompile(`(?:^|[\s\[|,])(--?[\w#][\w.-]*)`)
	for line := range strings.Lines(help) {
		names, _, _ := strings.Cut(strings.TrimSpace(line), "  ")
		if t.is("find ip sh bash ps") { // whose help is prose
			names = line
		} else if !strings.HasPrefix(names, "-") {
			continue
		}
		kind := none
		if strings.Contains(names, "[") {
			kind = optional
		} else if regexp.MustCompile(`=|\w [A-Z]`).MatchString(names) {
			kind = required
		}
		for _, found := range option.FindAllStringSubmatch(names, -1) {
			t.takes[found[1]] = kind
		}
	}
	return t
}

func (t *tool) is(names string) bool { return slices.Contains(strings.Fields(names), t.name) }

func (t *tool) has(option string) bool {
	_, ok := t.takes[option]
	return ok
}

// options returns those of a call, and the command that it runs in turn.
func (t *tool) options(args []string) (used, inner []string) {
	runsCommand := t.is("sudo env xargs nohup nice setsid timeout chroot flock")
	for i := 0; i < len(args); i++ {
		word := args[i]
		isOption := len(word) > 1 && word[0] == '-'
		switch {
		case word == "--":
			return used, nil
		case !isOption && t.is("timeout chroot flock"):
			return used, args[i+1:]
		case !isOption && runsCommand:
			return used, args[i:]
		case !isOption && t.is("sh bash awk nsenter"):
			return used, nil
		case !isOption, t.is("expr"):
		case t.is("chmod") && strings.Trim(word, "-rwxXst") == "": // a mode
		case t.is("head tail find seq killall pkill fold") && strings.Trim(word, "-0123456789$") == "": // a number
		case t.is("find") && (word == "-exec" || word == "-execdir"):
			return append(used, word), args[i+1 : i+1+commandLength(args[i+1:])]
		case t.is("find ip"), t.has(word) && t.takes[word] != required:
			used = append(used, word)
		default:
			found, takesNext := t.split(word)
			used = append(used, found...)
			if takesNext {
				i++
			}
		}
	}
	return used, nil
}

func commandLength(words []string) int {
	return max(0, slices.IndexFunc(words, func(word string) bool { return word == `\;` || word == ";" || word == "+" }))
}

// split takes a word such as -xzf or --output=file apart. It stops at an expansion.
func (t *tool) split(word string) (options []string, takesNext bool) {
	if strings.HasPrefix(word, "--") {
		name, _, hasValue := strings.Cut(word, "=")
		if strings.Contains(name, "$") {
			return nil, false
		}
		return []string{name}, !hasValue && t.takes[name] == required
	}
	for i, letter := range word[1:] {
		if letter == '$' {
			break
		}
		option := "-" + string(letter)
		options = append(options, option)
		if !t.has(option) || t.takes[option] != none {
			return options, t.takes[option] == required && i+2 == len(word)
		}
	}
	return options, false
}
