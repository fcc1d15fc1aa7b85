package overview

import (
	"slices"
	"strings"
)

// parseAlarm reads an error of a member's status such as `memberID:1 alarm:NOSPACE`.
func parseAlarm(text string) (name string, ok bool) {
	if !strings.HasPrefix(text, "memberID:") {
		return "", false
	}
	for word := range strings.FieldsSeq(text) {
		if name, ok := strings.CutPrefix(word, "alarm:"); ok && name != "" {
			return name, true
		}
	}
	return "", false
}

func alarms(errors []string) (names []string) {
	for _, text := range errors {
		if name, ok := parseAlarm(text); ok {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func describeAlarm(name string) (topic, advice string) {
	advice = "see 'sudo kvctl alarm list'"
	switch name {
	case "NOSPACE":
		advice = "the store is out of space and refuses applications' writes; delete keys and compact, free disk space, or raise the quota"
	case "CORRUPT":
		advice = "a replica's data differs from the others'; 'sudo kvctl alarm list' says which"
	}
	return "store alarm " + name, advice
}

// StoreProblems turns the errors of a replica's status into problems of its node, by topic. It
// leaves out the lack of a leader, which the node's connection shows.
func StoreProblems(errors []string) map[string]string {
	problems := map[string]string{}
	for _, text := range errors {
		alarm, isAlarm := parseAlarm(text)
		reason, isBackup := strings.CutPrefix(text, "backup: ")
		switch {
		case isBackup:
			problems["store backup"] = reason
		case isAlarm:
			topic, advice := describeAlarm(alarm)
			problems[topic] = advice
		case text != "etcdserver: no leader":
			problems["store error"] = text
		}
	}
	return problems
}
