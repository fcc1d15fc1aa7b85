package seccomp

import (
	"slices"
	"strings"
	"sync"
)

// Group returns one name for several calls, which libseccomp does not have. A rule for it is one for
// each of them that is known. On an architecture its number is their highest: libcontainer asks for
// that, to tell calls that are forbidden from those that are too new.
func Group(calls []string) string { return strings.Join(calls, separator) }

const separator = " "

// groups are those that GetSyscallFromName has given a number, from firstGroup down.
var groups struct {
	sync.Mutex
	names []string
}

const firstGroup ScmpSyscall = -1 << 20 // libseccomp's own end near -10300

func groupNumber(group string) ScmpSyscall {
	groups.Lock()
	defer groups.Unlock()
	if !slices.Contains(groups.names, group) {
		groups.names = append(groups.names, group)
	}
	return firstGroup - ScmpSyscall(slices.Index(groups.names, group))
}

func highest(group string, arch ScmpArch) (number ScmpSyscall) {
	for name := range strings.SplitSeq(group, separator) {
		if n, err := GetSyscallFromNameByArch(name, arch); err == nil {
			number = max(number, n)
		}
	}
	return number
}

func (f *ScmpFilter) addGroup(number ScmpSyscall, action ScmpAction, conditions []ScmpCondition) error {
	groups.Lock()
	group := groups.names[firstGroup-number]
	groups.Unlock()
	for name := range strings.SplitSeq(group, separator) {
		if call, err := GetSyscallFromName(name); err != nil {
			continue
		} else if err := f.AddRuleConditional(call, action, conditions); err != nil {
			return err
		}
	}
	return nil
}
