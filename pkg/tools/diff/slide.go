package diff

// slide moves runs of changed lines that can stand at several places, as when a line is
// repeated: to where the other text has changes, too, and otherwise down as far as they
// go. That is what people expect to read, and what other diffs print.
func slide(lines []int, changed, other []bool) {
	// gap[k] tells whether the other text has changes behind its first k common lines.
	var gap []bool
	open := false
	for _, c := range other {
		if !c {
			gap = append(gap, open)
		}
		open = c
	}
	gap = append(gap, open)

	common := 0 // lines before start that are not changed
	for start := 0; start < len(lines); {
		if !changed[start] {
			start++
			common++
			continue
		}
		end := start
		for end < len(lines) && changed[end] {
			end++
		}
		// Up as far as it goes: it may meet the run before it.
		for start > 0 && lines[start-1] == lines[end-1] {
			start, end, common = start-1, end-1, common-1
			changed[start], changed[end] = true, false
			for start > 0 && changed[start-1] {
				start--
			}
		}
		// Down again: a run that is met joins, and all may go up again with it.
		at, meets := end, -1
		if gap[common] {
			meets = end
		}
		joined := false
		for at < len(lines) && lines[start] == lines[at] {
			changed[start], changed[at] = false, true
			start, at, common = start+1, at+1, common+1
			for at < len(lines) && changed[at] {
				at++
				joined = true
			}
			if joined {
				break
			}
			if gap[common] {
				meets = at
			}
		}
		if joined {
			continue
		}
		for meets >= 0 && at > meets {
			start, at, common = start-1, at-1, common-1
			changed[start], changed[at] = true, false
		}
		start = at
	}
}
