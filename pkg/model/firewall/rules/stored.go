package rules

// LeftoverFile is where release 0.9.0 has copied the rules that follow sshd. Nothing updates it, so to read it would keep old ports open.
const LeftoverFile = Dir + "/generated-for-sshd.conf"
