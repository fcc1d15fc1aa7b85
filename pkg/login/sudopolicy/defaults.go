package sudopolicy

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// The names of sudoers(5), SUDOERS OPTIONS, by the values that they take.
const (
	flagNames = `always_query_group_plugin always_set_home authenticate case_insensitive_group case_insensitive_user
		closefrom_override compress_io exec_background env_editor env_reset fast_glob fqdn ignore_audit_errors ignore_dot
		ignore_iolog_errors ignore_logfile_errors ignore_local_sudoers ignore_unknown_defaults insults intercept
		intercept_allow_setid intercept_authenticate intercept_verify iolog_flush log_allowed log_denied log_exit_status log_host
		log_input log_output log_passwords log_server_keepalive log_server_verify log_stderr log_stdin log_stdout log_subcmds
		log_ttyin log_ttyout log_year long_otp_prompt mail_all_cmnds mail_always mail_badpass mail_no_host mail_no_perms
		mail_no_user match_group_by_gid netgroup_tuple noexec noninteractive_auth pam_acct_mgmt pam_rhost pam_ruser pam_session
		pam_setcred passprompt_override path_info preserve_groups pwfeedback requiretty root_sudo rootpw runas_allow_unknown_id
		runas_check_shell runaspw selinux set_home set_logname set_utmp setenv shell_noargs stay_setuid sudoedit_checkdir
		sudoedit_follow syslog_pid targetpw tty_tickets umask_override use_loginclass use_netgroups use_pty
		user_command_timeouts utmp_runas visiblepw`
	numberNames = "closefrom loglinelen maxseq passwd_timeout passwd_tries syslog_maxlen timestamp_timeout"
	pathNames   = `editor env_file iolog_dir lecture_file lecture_status_dir logfile mailerpath restricted_env_file timestampdir
		log_server_cabundle log_server_peer_cert log_server_peer_key`
	textNames = `admin_flag apparmor_profile authfail_message badpass_message command_timeout exempt_group group_plugin
		iolog_file iolog_group iolog_mode iolog_user log_server_timeout mailerflags mailfrom mailsub mailto pam_askpass_service
		pam_login_service pam_service passprompt rlimit_as rlimit_core rlimit_cpu rlimit_data rlimit_fsize rlimit_locks
		rlimit_memlock rlimit_nofile rlimit_nproc rlimit_rss rlimit_stack role runas_default runchroot runcwd secure_path
		sudoers_locale syslog syslog_badpri syslog_goodpri timestampowner type`
	listNames = "env_check env_delete env_keep log_servers passprompt_regex"
)

func among(names, name string) bool { return slices.Contains(strings.Fields(names), name) }

func (r *reader) defaultsLine(s *scanner, at Origin) (err error) {
	line := defaultsLine{Origin: at}
	if i := strings.IndexByte(":@!>", s.text[0]); i >= 0 {
		line.kind, s.text = []aliasKind{userAlias, hostAlias, commandAlias, runasAlias}[i], s.text[1:]
		if line.list, err = s.list(line.kind, false); err != nil {
			return err
		}
	}
	var settings []setting
	for more := true; more; more = s.take(",") {
		one, err := s.setting()
		if err != nil {
			return err
		}
		settings = append(settings, one)
	}
	if !s.atEnd() {
		return s.expected("a comma")
	}
	for _, one := range settings {
		err := one.check()
		if err == nil {
			one.support = one.supportIn(line.kind)
		}
		line.settings = append(line.settings, one)
		switch {
		case err != nil:
			r.report(Invalid, at, "Defaults %s: %v", one.name, err)
		case one.support == unsupported:
			r.report(Unsupported, at, "not supported: Defaults %s; the commands that it applies to are refused, except to wheel", one.label())
		case one.support == confining:
			r.report(Refuses, at, "not supported: Defaults %s; the commands that it applies to are refused", one.label())
		case one.support == ignored:
			r.report(NoEffect, at, "Defaults %s has no effect", one.label())
		}
	}
	r.defaults = append(r.defaults, line)
	return nil
}

func (s *scanner) setting() (one setting, err error) {
	if s.negations() {
		one.operator = "!"
	}
	rest := strings.TrimLeft(s.text, "abcdefghijklmnopqrstuvwxyz_")
	if len(rest) == len(s.text) {
		return one, s.expected("a setting")
	}
	one.name, s.text = s.text[:len(s.text)-len(rest)], rest
	for _, operator := range []string{"=", "+=", "-="} {
		if one.operator == "" && s.take(operator) {
			one.operator = operator
			one.value, _, err = s.word(" \t\n,#\"=")
		}
	}
	return one, err
}

func (s setting) check() error {
	choices := map[string]string{
		"lecture": "always never once", "listpw": "all always any never", "verifypw": "all always any never",
		"fdexec": "always never digest_only", "log_format": "json sudo", "timestamp_type": "global ppid tty kernel",
		"intercept_type": "dso trace",
	}[s.name]
	isKnown := choices != "" || among(strings.Join([]string{flagNames, numberNames, pathNames, textNames, listNames, "umask"}, " "), s.name)
	_, numberErr := strconv.ParseFloat(s.value, 64)
	mask, maskErr := strconv.ParseUint(s.value, 8, 32)
	switch {
	case !isKnown:
		return errors.New("unknown setting")
	case s.operator == "!":
	case among(flagNames, s.name) && s.operator != "":
		return errors.New("takes no value")
	case s.operator == "" && (among(flagNames, s.name) || among("lecture listpw verifypw fdexec syslog", s.name)):
	case s.operator == "":
		return errors.New("needs a value")
	case s.operator != "=" && !among(listNames, s.name):
		return errors.New("is not a list")
	case among(numberNames, s.name) && numberErr != nil:
		return fmt.Errorf("%q is not a number", s.value)
	case among(pathNames, s.name) && !strings.HasPrefix(s.value, "/"):
		return fmt.Errorf("%q is not an absolute path", s.value)
	case s.name == "umask" && (maskErr != nil || mask > 0o777):
		return fmt.Errorf("%q is not an octal mask", s.value)
	case choices != "" && !among(choices, s.value):
		return fmt.Errorf("%q is not one of %s", s.value, choices)
	}
	return nil
}

// label is a setting without its value.
func (s setting) label() string {
	if s.operator == "!" {
		return "!" + s.name
	}
	return s.name
}

func (s setting) String() string {
	switch {
	case s.operator == "" || s.operator == "!":
		return s.operator + s.name
	case strings.ContainsAny(s.value, " \t"):
		return s.name + s.operator + strconv.Quote(s.value)
	}
	return s.name + s.operator + strings.NewReplacer(":", `\:`, ",", `\,`).Replace(s.value)
}

// settings are the Defaults in force for a request, by name. Only the last line of a name counts,
// except for lists.
type settings struct {
	last map[string]setting
	// unsupported has the label of the last setting of each name, if that is unsupported.
	unsupported map[string]string
	// Variables that pass, that pass if their values are harmless, and that never pass.
	keep, check, remove []string
}

func newSettings() *settings {
	return &settings{
		last: map[string]setting{}, unsupported: map[string]string{},
		keep:  []string{"NO_COLOR"},
		check: strings.Fields("COLORTERM LANG LANGUAGE LC_* LINGUAS TERM TZ"),
		remove: strings.Fields(`IFS CDPATH ENV BASH_ENV PS4 GLOBIGNORE BASHOPTS SHELLOPTS ZDOTDIR FPATH NULLCMD READNULLCMD TMPPREFIX
			LD_* _RLD* LOCALDOMAIN RES_OPTIONS HOSTALIASES NLSPATH PATH_LOCALE TERMINFO TERMINFO_DIRS TERMPATH TERMCAP
			JAVA_TOOL_OPTIONS PERLIO_DEBUG PERLLIB PERL5LIB PERL5OPT PERL5DB PYTHONHOME PYTHONPATH PYTHONINSPECT PYTHONUSERBASE
			RUBYLIB RUBYOPT BASH_FUNC_*`),
	}
}

func (s *settings) apply(one setting) {
	if one.support == unsupported {
		s.unsupported[one.name] = one.label()
		return
	}
	delete(s.unsupported, one.name)
	s.last[one.name] = one
	list := map[string]*[]string{"env_keep": &s.keep, "env_check": &s.check, "env_delete": &s.remove}[one.name]
	if list == nil {
		return
	}
	switch names := strings.Fields(one.value); one.operator {
	case "+=":
		*list = append(*list, names...)
	case "-=":
		*list = slices.DeleteFunc(*list, func(name string) bool { return slices.Contains(names, name) })
	default:
		*list = names
	}
}

func (s *settings) flag(name string, byDefault bool) bool {
	if one, isSet := s.last[name]; isSet {
		return one.operator != "!"
	}
	return byDefault
}

// text returns "" for a setting that is turned off.
func (s *settings) text(name, byDefault string) string {
	if one, isSet := s.last[name]; isSet {
		return one.value
	}
	return byDefault
}

// restriction names a setting that cannot be enforced, or is "". Rules have tags for noexec and
// intercept, so those are left to them.
func (s *settings) restriction() string {
	for name, one := range s.last {
		if one.support == confining && name != "noexec" && name != "intercept" {
			return "Defaults " + name
		}
	}
	return ""
}
