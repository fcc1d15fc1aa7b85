package sshconfig

import (
	"strings"
	"sync"
)

// A keyword describes one of sshd_config(5).
type keyword struct {
	traits    trait
	byDefault string // as `sshd -T` prints it; empty if there is none
	check     checker
}

type trait uint16

const (
	inMatch    trait = 1 << iota // may stand in a Match block
	vital                        // an invalid value is Fatal
	closes                       // an invalid value refuses the logins that it applies to
	failsInUse                   // an invalid value counts, and grants nothing
	repeats                      // all of its lines count, not only the first
	wholeLine                    // takes the rest of the line as it is
	fixed                        // always has its default, because the feature is absent
	noEffect                     // tunes a feature that is absent
	deprecated                   // OpenSSH ignores it too
)

const global trait = 0

func (k keyword) is(t trait) bool { return k.traits&t != 0 }

var keywords = sync.OnceValue(func() map[string]keyword {
	flag := oneOf("yes", "no")
	forwarding := oneOf("yes", "no", "all", "local", "remote")
	table := map[string]keyword{
		"port":          {vital | repeats, "22", single(checkPort)},
		"listenaddress": {vital | repeats, "", single(checkListenAddress)},
		"addressfamily": {vital, "any", oneOf("any", "inet", "inet6")},

		"logingracetime":        {global, "30", single(checkTime)},
		"maxstartups":           {global, "64", single(checkStartups)},
		"persourcemaxstartups":  {global, "none", orNone(single(checkCount))},
		"persourcenetblocksize": {global, "32:64", single(checkBlockSize)},
		"persourcepenalties":    {global, "yes", checkPenalties},
		"maxauthtries":          {inMatch | vital, "6", single(checkPort)},
		"banner":                {inMatch, "none", single(anything)},
		"versionaddendum":       {wholeLine, "none", single(checkAddendum)},
		"loglevel":              {inMatch, "INFO", oneOf(logLevels...)},

		"hostkey":                  {repeats, "", single(anything)},
		"hostcertificate":          {repeats, "", single(anything)},
		"hostkeyalgorithms":        {global, "", single(anything)},
		"ciphers":                  {vital, "", single(anything)},
		"macs":                     {vital, "", single(anything)},
		"kexalgorithms":            {vital, "", single(anything)},
		"pubkeyacceptedalgorithms": {inMatch | vital, "", single(anything)},
		"casignaturealgorithms":    {inMatch | vital, "", single(anything)},
		"rekeylimit":               {inMatch, "default", checkRekeyLimit},

		"permitrootlogin":  {inMatch | vital, "prohibit-password", oneOf("yes", "no", "prohibit-password", "without-password", "forced-commands-only")},
		"allowusers":       {inMatch | vital | repeats, "", each(checkAccount)},
		"denyusers":        {inMatch | vital | repeats, "", each(checkAccount)},
		"allowgroups":      {inMatch | vital | repeats, "", each(checkAccount)},
		"denygroups":       {inMatch | vital | repeats, "", each(checkAccount)},
		"refuseconnection": {inMatch | vital, "no", flag},

		"pubkeyauthentication":            {inMatch | vital, "yes", flag},
		"pubkeyauthoptions":               {inMatch | closes, "none", each(word("none", "touch-required", "verify-required"))},
		"authenticationmethods":           {inMatch | closes, "any", checkMethods},
		"requiredrsasize":                 {inMatch | vital, "1024", single(checkPort)},
		"strictmodes":                     {global, "yes", flag},
		"authorizedkeysfile":              {inMatch | failsInUse, ".ssh/authorized_keys", each(tokens(userTokens))},
		"authorizedkeyscommand":           {inMatch | wholeLine, "none", orNone(command(keyTokens))},
		"authorizedkeyscommanduser":       {inMatch, "none", single(tokens("u"))},
		"trustedusercakeys":               {inMatch | vital, "/etc/ssh/user_ca.pub", single(anything)},
		"authorizedprincipalsfile":        {inMatch | closes, "none", single(tokens(userTokens))},
		"authorizedprincipalscommand":     {inMatch | closes | wholeLine, "none", orNone(command(certificateTokens))},
		"authorizedprincipalscommanduser": {inMatch, "none", single(tokens("u"))},
		"revokedkeys":                     {inMatch | closes, "none", single(anything)},

		"allowtcpforwarding":         {inMatch | vital, "yes", forwarding},
		"allowstreamlocalforwarding": {inMatch | vital, "yes", forwarding},
		"allowagentforwarding":       {inMatch | vital, "yes", flag},
		"disableforwarding":          {inMatch | vital, "no", flag},
		"permitopen":                 {inMatch | vital, "any", targets(false)},
		"permitlisten":               {inMatch | vital, "any", targets(true)},
		"gatewayports":               {inMatch, "no", oneOf("yes", "no", "clientspecified")},
		"streamlocalbindmask":        {inMatch, "0177", single(checkMask)},
		"streamlocalbindunlink":      {inMatch, "no", flag},

		"forcecommand":    {inMatch | failsInUse | wholeLine, "none", checkForcedCommand},
		"chrootdirectory": {inMatch | closes, "none", single(tokens(userTokens))},
		"subsystem":       {inMatch | failsInUse | repeats, "", checkSubsystem},
		"permittty":       {inMatch | vital, "yes", flag},
		"maxsessions":     {inMatch, "1024", single(checkCount)},
		"acceptenv":       {inMatch | repeats, "LANG LC_* TERM COLORTERM NO_COLOR", each(checkVariableName)},
		"setenv":          {inMatch, "", each(checkAssignment)},
		"exposeauthinfo":  {inMatch, "no", flag},
		"printmotd":       {global, "yes", flag},

		"clientaliveinterval":     {inMatch, "60", single(checkTime)},
		"clientalivecountmax":     {inMatch, "2", single(checkCount)},
		"channeltimeout":          {inMatch, "none", orNone(each(checkChannelTimeout))},
		"unusedconnectiontimeout": {inMatch, "none", orNone(single(checkTime))},
		"tcpkeepalive":            {global, "yes", flag},
		"ipqos":                   {inMatch, "none", checkQoS},

		"passwordauthentication":       {inMatch | fixed, "no", flag},
		"kbdinteractiveauthentication": {inMatch | fixed, "no", flag},
		"permitemptypasswords":         {inMatch | fixed, "no", flag},
		"hostbasedauthentication":      {inMatch | fixed, "no", flag},
		"gssapiauthentication":         {inMatch | fixed, "no", flag},
		"gssapikeyexchange":            {fixed, "no", flag},
		"kerberosauthentication":       {inMatch | fixed, "no", flag},
		"x11forwarding":                {inMatch | fixed, "no", flag},
		"permituserrc":                 {inMatch | fixed, "no", flag},
		"permittunnel":                 {inMatch | fixed, "no", single(exactly("yes", "no", "point-to-point", "ethernet"))},
		"ignorerhosts":                 {inMatch | fixed, "yes", oneOf("yes", "no", "shosts-only")},
		"ignoreuserknownhosts":         {fixed, "yes", flag},
		"permituserenvironment":        {fixed, "no", single(anything)},
		"usepam":                       {fixed, "no", flag},
		"usedns":                       {fixed, "no", flag},
		"printlastlog":                 {fixed, "no", flag},
		"debianbanner":                 {fixed, "no", flag},
		"compression":                  {fixed, "no", oneOf("yes", "no", "delayed")},
		"fingerprinthash":              {fixed, "SHA256", oneOf("md5", "sha1", "sha256", "sha384", "sha512")},
		"syslogfacility":               {fixed, "DAEMON", single(checkFacility)},
		"pidfile":                      {fixed, "none", single(anything)},
		"hostkeyagent":                 {fixed, "none", single(anything)},

		"hostbasedacceptedalgorithms":     {inMatch | noEffect, "", single(anything)},
		"hostbasedusesnamefrompacketonly": {inMatch | noEffect, "", flag},
		"x11displayoffset":                {inMatch | noEffect, "", single(checkCount)},
		"x11uselocalhost":                 {inMatch | noEffect, "", flag},
		"logverbose":                      {inMatch | noEffect, "", each(anything)},
		"pamservicename":                  {inMatch | noEffect, "", single(anything)},
		"gssapikexalgorithms":             {noEffect, "", single(checkGSSAPIAlgorithms)},
		"persourcepenaltyexemptlist":      {noEffect, "", single(anything)},
	}
	const unusedFlags = `kerberosorlocalpasswd kerberosticketcleanup gssapicleanupcredentials gssapistrictacceptorcheck
		gssapistorecredentialsonrekey`
	for name := range strings.FieldsSeq(unusedFlags) {
		table[name] = keyword{noEffect, "", flag}
	}
	for name := range strings.FieldsSeq("xauthlocation modulifile securitykeyprovider sshdsessionpath sshdauthpath") {
		table[name] = keyword{noEffect, "", single(anything)}
	}
	const retired = `protocol serverkeybits keyregenerationinterval rhostsauthentication uselogin useprivilegeseparation checkmail
		verifyreversemapping reversemappingcheck pamauthenticationviakbdint permitblacklistedkeys kerberosgetafstoken
		kerberostgtpassing afstokenpassing`
	for name := range strings.FieldsSeq(retired) {
		table[name] = keyword{deprecated, "", each(anything)}
	}
	for name := range strings.FieldsSeq("rsaauthentication rhostsrsaauthentication authorizedkeysfile2") {
		table[name] = keyword{inMatch | deprecated, "", each(anything)}
	}
	return table
})

// canonical returns a keyword in lower case, by its present name.
func canonical(key string) string {
	switch key = strings.ToLower(key); key {
	case "pubkeyacceptedkeytypes":
		return "pubkeyacceptedalgorithms"
	case "hostbasedacceptedkeytypes":
		return "hostbasedacceptedalgorithms"
	case "dsaauthentication":
		return "pubkeyauthentication"
	case "challengeresponseauthentication", "skeyauthentication":
		return "kbdinteractiveauthentication"
	case "keepalive":
		return "tcpkeepalive"
	case "hostdsakey":
		return "hostkey"
	}
	return key
}

// invalidKey stands in for a directive whose keyword closes.
const invalidKey = "invalid restriction"

// review reports what is wrong with a directive, and returns what counts in its place, if anything.
func (list *Problems) review(d Directive) (_ Directive, counts bool) {
	k, known := keywords()[d.Key]
	if !known {
		list.add(Invalid, d, "unknown keyword")
		return d, false
	}
	severity := Invalid
	isIncomplete := d.Key == "subsystem" && len(d.Args) < 2
	if k.is(vital) || isIncomplete {
		severity = Fatal
	}
	if d.conditional() && !k.is(inMatch) {
		list.add(severity, d, "not allowed in a Match block")
		return d, false
	}
	if err := k.check(d.Args); err != nil {
		list.add(severity, d, "%v", err)
		forbidsSessions := d.Key == "maxsessions" && strings.Trim(d.Args[0], "0") == ""
		if k.is(closes) || forbidsSessions {
			d.Key = invalidKey
			return d, true
		}
		return d, k.is(failsInUse) && !isIncomplete
	}
	if err := checkAlgorithmNames(d); err != nil {
		list.add(Invalid, d, "%v", err)
	}
	if warning := k.shortfall(d); warning != "" {
		list.add(Warning, d, "%s", warning)
	}
	return d, !k.is(noEffect | deprecated)
}

// shortfall says which part of a valid directive is not carried out.
func (k keyword) shortfall(d Directive) string {
	value := strings.ToLower(d.Args[0])
	switch {
	case k.is(deprecated):
		return "deprecated; it has no effect"
	case k.is(noEffect):
		return "not supported; it has no effect"
	case k.is(fixed) && !strings.EqualFold(value, k.byDefault):
		return "not supported; it is always " + k.byDefault
	case d.Key == "rekeylimit" && d.conditional():
		return "has no effect in a Match block"
	case d.Key == "rekeylimit" && len(d.Args) > 1 && d.Args[1] != "none":
		return "the time has no effect; keys are renewed by the amount of data"
	case d.Key == "persourcepenalties" && value != "yes" && value != "no":
		return "the penalties can only be turned on or off"
	case d.Key == "pubkeyauthoptions" && containsFold(d.Args, "verify-required"):
		return "user verification cannot be checked, so FIDO keys are refused"
	case d.Key == "authenticationmethods" && keysNeeded(d.Args) == 0:
		return "only publickey is supported; the logins that this applies to are refused"
	}
	return unsupportedAlgorithms(d)
}
