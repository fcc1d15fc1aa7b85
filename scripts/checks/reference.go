package checks

import "strings"

// A Topic is a command in the reference and in the man pages, which both come from its --help.
type Topic struct {
	Title  string // as it is typed, such as "corebox vm up"
	Depth  int    // 0 for the program itself
	Help   string // "" if SameAs is set
	SameAs string // the title of an earlier topic that is this command under another name
}

// Topics returns a program and all its subcommands. title is how the program is typed.
func Topics(title string, program Command) []Topic {
	var topics []Topic
	titles := map[string]string{} // by the help, without its usage line
	for _, command := range program.All() {
		topic := Topic{Title: strings.Join(append([]string{title}, command.Path[1:]...), " "), Depth: len(command.Path) - 1}
		if strings.HasPrefix(topic.Title, "box compose") { // an installed Compose would print another help
			continue
		}
		_, body, _ := strings.Cut(strings.TrimSpace(command.Help), "\n")
		topic.SameAs = titles[body]
		if topic.SameAs == "" {
			titles[body] = topic.Title
			topic.Help = tidy(command.Help)
		}
		topics = append(topics, topic)
	}
	return topics
}

// tidy drops the option that every command has, and trailing space.
func tidy(help string) string {
	var kept []string
	for line := range strings.Lines(strings.TrimSpace(help)) {
		if !strings.HasPrefix(line, "  --help, -h ") {
			kept = append(kept, strings.TrimRight(line, " \n"))
		}
	}
	return strings.Replace(strings.Join(kept, "\n")+"\n", "\nOptions:\n\n", "\n", 1)
}
