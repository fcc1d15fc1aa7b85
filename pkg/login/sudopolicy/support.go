package sudopolicy

import "strings"

// A support says what becomes of a setting of Defaults.
type support int

const (
	// unsupported is all that no list below has. It refuses commands, except an operator's.
	unsupported support = iota
	// confining refuses an operator's commands too, unless the line is for everybody.
	confining
	// ignored restricts nothing and is reported.
	ignored
	// honoured is enforced, or asks for what we do anyway.
	honoured
)

// A bare name in these lists stands for the setting turned on or given a value, and !name for it turned off.
const (
	// enforcedNames are enforced both on and off.
	enforcedNames = `always_set_home authenticate env_check env_delete env_keep env_reset exempt_group requiretty root_sudo
		secure_path setenv umask umask_override`
	// passwordNames say, both on and off, how sudo asks for a password, which ours never does.
	passwordNames = `authfail_message badpass_message insults lecture lecture_file lecture_status_dir long_otp_prompt mail_badpass
		passprompt passprompt_override passwd_timeout passwd_tries pwfeedback rootpw runaspw targetpw timestamp_timeout
		timestamp_type timestampdir timestampowner tty_tickets visiblepw`
	// alreadySo is how our sudo behaves, or is more lenient than that.
	alreadySo = `always_query_group_plugin !always_query_group_plugin match_group_by_gid !match_group_by_gid use_pty !use_pty
		case_insensitive_group case_insensitive_user ignore_dot !ignore_dot pam_acct_mgmt !pam_acct_mgmt !pam_session !pam_setcred
		set_logname !closefrom_override !env_file !fast_glob !fqdn !ignore_local_sudoers !log_input !log_output !log_servers
		!log_subcmds !preserve_groups !runas_allow_unknown_id !set_home !shell_noargs !stay_setuid !use_netgroups
		!user_command_timeouts`
	// noticeNames say, both on and off, where and how sudo tells of a command, or which editor visudo starts.
	noticeNames = `admin_flag compress_io editor env_editor iolog_dir iolog_file log_allowed log_denied log_exit_status log_format
		log_host log_year logfile loglinelen mail_all_cmnds mail_always mail_no_host mail_no_perms mail_no_user mailerflags
		mailerpath mailfrom mailsub mailto syslog syslog_badpri syslog_goodpri syslog_maxlen syslog_pid`
	confiningNames = "apparmor_profile command_timeout intercept noexec role runas_check_shell runchroot runcwd type"
)

// supportIn classifies a valid setting in a Defaults line whose list is of a kind.
func (s setting) supportIn(kind aliasKind) support {
	isOff := s.operator == "!"
	switch {
	case among(enforcedNames, s.name), among(passwordNames, s.name), among(alreadySo, s.label()):
		return honoured
	case s.name == "runas_default" && !isOff && kind != commandAlias && kind != runasAlias:
		return honoured
	case among(noticeNames, s.name):
		return ignored
	case !among(confiningNames, s.name) && !strings.HasPrefix(s.name, "rlimit_"):
		return unsupported
	case isOff, s.value == "*" && among("runchroot runcwd", s.name):
		return honoured
	}
	return confining
}
