package output

import (
	"fmt"
	"io"
	"strings"
	"time"
)

// How often the bar is drawn and, without a terminal, how often a line is printed.
const (
	drawEvery = 100 * time.Millisecond
	lineEvery = 5 * time.Second
)

// barWidth is the width of the bar in characters.
const barWidth = 24

// Progress reports the progress of a long operation: as a bar on a terminal, otherwise as a line
// every few seconds.
type Progress struct {
	out      io.Writer
	terminal bool
	now      func() time.Time

	stage string
	began time.Time
	// drawn is when something was shown last, and width how long it was on a terminal.
	drawn time.Time
	width int
}

// NewProgress returns a Progress that writes to out and reads the time from now. It draws a bar if
// terminal is true.
func NewProgress(out io.Writer, terminal bool, now func() time.Time) *Progress {
	return &Progress{out: out, terminal: terminal, now: now}
}

// Keys reports the number of keys processed. A total of 0 means that it is unknown.
func (p *Progress) Keys(stage string, done, total, bytes int64) {
	p.Show(stage, p.terminal, func(since time.Duration) string {
		if total == 0 {
			return fmt.Sprintf("%s: %d keys%s", stage, done, throughput(bytes, since))
		}
		share := min(1, float64(done)/float64(total))
		text := fmt.Sprintf("%.0f%%, %d of %d keys%s", 100*share, done, total, throughput(bytes, since))
		if !p.terminal {
			return stage + ": " + text
		}
		full := int(share * barWidth)
		return fmt.Sprintf("%s [%s%s] %s", stage, strings.Repeat("#", full), strings.Repeat(".", barWidth-full), text)
	})
}

// Bytes reports the number of bytes processed out of an estimated total.
func (p *Progress) Bytes(stage string, done, total int64) {
	p.Show(stage, p.terminal, func(since time.Duration) string {
		share := float64(done) / float64(max(total, 1))
		if !p.terminal {
			return fmt.Sprintf("%s: %.0f%%%s", stage, 100*share, throughput(done, since))
		}
		full := int(share * barWidth)
		return fmt.Sprintf("%s [%s%s] %.0f%%%s", stage, strings.Repeat("#", full), strings.Repeat(".", barWidth-full), 100*share, throughput(done, since))
	})
}

// throughput formats a number of bytes and the rate per second.
func throughput(bytes int64, since time.Duration) string {
	if bytes == 0 {
		return ""
	}
	text := ", " + FormatSize(bytes)
	if since > time.Second {
		text += fmt.Sprintf(" (%s/s)", FormatSize(int64(float64(bytes)/since.Seconds())))
	}
	return text
}

// Show displays a status text, unless the previous update was too recent. With atOnce, the first
// update of a stage is not delayed.
func (p *Progress) Show(stage string, atOnce bool, text func(since time.Duration) string) {
	now := p.now()
	every := lineEvery
	if p.terminal {
		every = drawEvery
	}
	if stage != p.stage {
		p.stage, p.began, p.drawn = stage, now, now
		if atOnce {
			p.drawn = time.Time{}
		}
	}
	if now.Sub(p.drawn) < every {
		return
	}
	p.drawn = now
	p.write(text(now.Sub(p.began)))
}

func (p *Progress) write(text string) {
	if !p.terminal {
		fmt.Fprintf(p.out, "conclave: %s\n", text)
		return
	}
	fmt.Fprintf(p.out, "\r%s%s", text, strings.Repeat(" ", max(0, p.width-len(text))))
	p.width = len(text)
}

// Note prints a message on its own line.
func (p *Progress) Note(text string) {
	p.End()
	fmt.Fprintf(p.out, "conclave: %s\n", text)
}

// End erases the bar.
func (p *Progress) End() {
	if p.width > 0 {
		fmt.Fprintf(p.out, "\r%s\r", strings.Repeat(" ", p.width))
		p.width = 0
	}
	p.stage = ""
}
