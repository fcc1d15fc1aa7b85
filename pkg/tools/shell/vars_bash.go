package shell

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"time"

	"mvdan.cc/sh/v3/expand"
)

// bashVariable computes the variables that bash maintains.
func (sh *Shell) bashVariable(name string) expand.Variable {
	var list []string
	stack := func(field func(frame) string) {
		frames := sh.frames
		if !sh.shared.noScript {
			frames = append([]frame{{name: "main", source: sh.name}}, frames...)
		}
		for _, f := range slices.Backward(frames) {
			list = append(list, field(f))
		}
	}
	switch name {
	case "_":
		return stringVariable(sh.lastArg)
	case "BASHPID":
		return stringVariable(strconv.Itoa(os.Getpid()))
	case "OSTYPE":
		return stringVariable("linux-gnu")
	case "HOSTNAME":
		if host, err := os.Hostname(); err == nil {
			return stringVariable(host)
		}
	case "EPOCHREALTIME":
		now := time.Now().UnixMicro()
		return stringVariable(fmt.Sprintf("%d.%06d", now/1e6, now%1e6))
	case "BASH_COMMAND":
		if sh.current != nil {
			return stringVariable(sourceText(sh.current))
		}
	case "BASH_VERSION":
		if sh.shared.Bash {
			return stringVariable("5.2.0(1)-corebox")
		}
	case "BASH_VERSINFO":
		if sh.shared.Bash {
			list = []string{"5", "2", "0", "1", "corebox"}
		}
	case "PIPESTATUS":
		for _, code := range sh.pipeStatus {
			list = append(list, strconv.Itoa(code))
		}
	case "BASH_SOURCE":
		stack(func(f frame) string { return f.source })
	case "BASH_LINENO":
		stack(func(f frame) string { return strconv.Itoa(int(f.line)) })
	case "FUNCNAME":
		if sh.calls > 0 {
			stack(func(f frame) string { return f.name })
		}
	}
	if list == nil {
		return expand.Variable{}
	}
	return expand.Variable{Set: true, Kind: expand.Indexed, List: list}
}
