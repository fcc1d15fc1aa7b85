package cli

// Number declares the old way to give a count without a letter, as in "head -20".
func (o *Options) Number(set func(digits string) error, help string) {
	for digit := '0'; digit <= '9'; digit++ {
		first := string(digit)
		o.set.FlagLong(setter(func(rest string) error { return set(first + rest) }), "", digit).SetOptional()
	}
	o.help = append(o.help, optionHelp{"-NUMBER", help})
}
