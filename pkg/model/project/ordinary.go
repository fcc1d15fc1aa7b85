package project

import (
	"regexp"
	"slices"
	"sync"
)

var (
	// commonWord matches values that logs have in any case, so that a gap would only give them away.
	commonWord = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)^(prod|production|staging|development|test|testing|local|default|true|false|none|null|auto|enabled|disabled|` +
			`trace|debug|info|notice|warn|warning|error|critical|fatal|json|text|console|stdout|stderr|https?|localhost|127\.0\.0\.1|0\.0\.0\.0|utf-?8|utf8mb4)$`)
	})
	// settingName matches the variables that choose among a program's own options.
	settingName = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)(^|_)(env|environment|(log)?level|tz|time_?zone|lang|language|locale|lc_all|charset|encoding|port|driver|protocol|scheme|p?[ug]id)$`)
	})
	settingValue = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[\w./+-]{1,32}$`) })
	secretName   = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)pass|pwd|secret|key|token|salt|credential|private`)
	})
)

// withoutOrdinary deletes the values that are no secret, such as "production" and a time zone. The value of a variable that
// is named like a secret always stays.
func withoutOrdinary(hidden []string, services []Service) []string {
	isSetting, isSecret := map[string]bool{}, map[string]bool{}
	for _, s := range services {
		for name, value := range s.Environment() {
			switch {
			case secretName().MatchString(name):
				isSecret[value] = true
			case settingName().MatchString(name) && settingValue().MatchString(value):
				isSetting[value] = true
			}
		}
	}
	return slices.DeleteFunc(hidden, func(value string) bool {
		return !isSecret[value] && (isSetting[value] || commonWord().MatchString(value))
	})
}
