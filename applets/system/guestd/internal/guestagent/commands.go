package guestagent

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/corebox-os/corebox/pkg/base/version"
)

type command struct {
	name        string
	run         func(arguments json.RawMessage) (json.RawMessage, error)
	whileFrozen bool // it cannot block on a frozen file system
	delimited   bool // the sentinel precedes its response
	silent      bool // only a failure has a response
}

// none is the arguments or the result of a command that has none.
type none struct{}

func (a *Agent) commands() []command {
	return []command{
		{name: "guest-ping", run: typed(func(none) (none, error) { return none{}, nil }), whileFrozen: true},
		{name: "guest-sync", run: typed(echo), whileFrozen: true},
		{name: "guest-sync-delimited", run: typed(echo), whileFrozen: true, delimited: true},
		{name: "guest-info", run: typed(a.info), whileFrozen: true},
		{name: "guest-fsfreeze-status", run: typed(a.freezeStatus), whileFrozen: true},
		{name: "guest-fsfreeze-thaw", run: typed(a.thawCommand), whileFrozen: true},
		{name: "guest-fsfreeze-freeze", run: typed(func(none) (int, error) { return a.freeze(freezeList{}) })},
		{name: "guest-fsfreeze-freeze-list", run: typed(a.freeze)},
		{name: "guest-fstrim", run: typed(a.trim)},
		{name: "guest-get-fsinfo", run: typed(a.fileSystemInfo)},
		{name: "guest-network-get-interfaces", run: typed(interfaces)},
		{name: "guest-get-host-name", run: typed(hostName)},
		{name: "guest-get-osinfo", run: typed(a.osInfo)},
		{name: "guest-get-time", run: typed(getTime)},
		{name: "guest-set-time", run: typed(setTime)},
		{name: "guest-get-timezone", run: typed(a.timeZone)},
		{name: "guest-shutdown", run: typed(a.shutdown), silent: true},
	}
}

// typed adapts a function to a command's JSON.
func typed[Arguments, Result any](run func(Arguments) (Result, error)) func(json.RawMessage) (json.RawMessage, error) {
	return func(text json.RawMessage) (json.RawMessage, error) {
		var arguments Arguments
		if err := decode(text, &arguments); err != nil {
			return nil, err
		}
		result, err := run(arguments)
		if err != nil {
			return nil, err
		}
		return json.Marshal(result)
	}
}

type syncArguments struct {
	ID *int64 `json:"id"`
}

func echo(arguments syncArguments) (int64, error) {
	if arguments.ID == nil {
		return 0, errors.New("the parameter id is missing")
	}
	return *arguments.ID, nil
}

type agentInfo struct {
	Version  string        `json:"version"`
	Commands []commandInfo `json:"supported_commands"`
}

type commandInfo struct {
	Name            string `json:"name"`
	Enabled         bool   `json:"enabled"`
	SuccessResponse bool   `json:"success-response"`
}

func (a *Agent) info(none) (agentInfo, error) {
	info, frozen := agentInfo{Version: version.Version}, a.frozen()
	for _, c := range a.commands() {
		info.Commands = append(info.Commands, commandInfo{Name: c.name, Enabled: c.whileFrozen || !frozen, SuccessResponse: !c.silent})
	}
	return info, nil
}

type shutdownArguments struct {
	Mode string `json:"mode"`
}

func (a *Agent) shutdown(arguments shutdownArguments) (none, error) {
	target, ok := map[string]string{"": "poweroff", "powerdown": "poweroff", "halt": "halt", "reboot": "reboot"}[arguments.Mode]
	if !ok {
		return none{}, fmt.Errorf("unknown mode %.64q: use powerdown, halt or reboot", arguments.Mode)
	}
	return none{}, a.run("systemctl", "--no-block", "--job-mode=replace-irreversibly", "start", target+".target")
}
