package shell

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

var errNoDirs = errors.New("the directory stack is empty")

// dirStack returns a copy of the stack, whose top, at index 0, is the working directory.
func (sh *Shell) dirStack() []string { return slices.Concat([]string{sh.dir}, sh.dirs) }

// stackIndex takes +N or -N, which counts from the bottom, out of the arguments. Without one, index is -1.
func (sh *Shell) stackIndex(args []string) (index int, rest []string, err error) {
	for i, arg := range args {
		if arg == "--" {
			break
		}
		n, err := strconv.Atoi(arg)
		if err != nil || !strings.ContainsAny(arg, "+-") {
			continue
		}
		if arg[0] == '-' {
			n += len(sh.dirs)
		}
		if n < 0 || n > len(sh.dirs) {
			return 0, nil, fmt.Errorf("the directory stack has no entry %s", arg)
		}
		return n, slices.Concat(args[:i], args[i+1:]), nil
	}
	return -1, args, nil
}

func dirsBuiltin(sh *Shell, args []string) int {
	index, args, err := sh.stackIndex(args)
	if err != nil {
		return min(sh.fail("dirs", err), 1)
	}
	flags, _, err := letters(args, "clpv")
	if err != nil {
		return sh.fail("dirs", err)
	}
	if flags['c'] {
		sh.dirs = nil
		return 0
	}
	list, home := sh.dirStack(), sh.value("HOME")
	for i, dir := range list {
		if len(home) > 1 && !flags['l'] && strings.HasPrefix(dir+"/", home+"/") {
			list[i] = "~" + dir[len(home):]
		}
		if flags['v'] {
			list[i] = fmt.Sprintf("%2d  %s", i, list[i])
		}
	}
	if index >= 0 {
		list = list[index : index+1]
	}
	separator := " "
	if flags['p'] || flags['v'] {
		separator = "\n"
	}
	sh.printf("%s\n", strings.Join(list, separator))
	return 0
}

func pushdBuiltin(sh *Shell, args []string) int {
	index, args, err := sh.stackIndex(args)
	if err != nil {
		return min(sh.fail("pushd", err), 1)
	}
	_, args, err = letters(args, "")
	if err != nil {
		return sh.fail("pushd", err)
	}
	stack := sh.dirStack()
	switch {
	case index >= 0:
		stack = slices.Concat(stack[index:], stack[:index])
	case len(args) > 0:
		stack = slices.Insert(stack, 0, args[0])
	case len(stack) == 1:
		return min(sh.fail("pushd", errNoDirs), 1)
	default:
		stack[0], stack[1] = stack[1], stack[0]
	}
	return sh.setDirStack("pushd", stack)
}

func popdBuiltin(sh *Shell, args []string) int {
	index, args, err := sh.stackIndex(args)
	if len(sh.dirs) == 0 {
		err = errNoDirs
	}
	if err != nil {
		return min(sh.fail("popd", err), 1)
	}
	if len(args) > 0 && args[0] != "--" {
		return sh.fail("popd", fmt.Errorf("cannot use %q: name an entry as +N or -N", args[0]))
	}
	if index <= 0 {
		return sh.setDirStack("popd", sh.dirs)
	}
	sh.dirs = slices.Delete(sh.dirs, index-1, index)
	return dirsBuiltin(sh, nil)
}

// setDirStack changes nothing if it cannot change to the top.
func (sh *Shell) setDirStack(command string, stack []string) int {
	if err := sh.changeDir(stack[0], sh.opts[physicalPaths]); err != nil {
		return min(sh.fail(command, err), 1)
	}
	sh.dirs = stack[1:]
	return dirsBuiltin(sh, nil)
}
