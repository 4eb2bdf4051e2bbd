// Package sentence builds the sentences of InspectService. Names, times and commands stay separate from
// the text, so that each client formats and quotes them itself.
package sentence

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/internal/translate"
)

// New returns a sentence in which each {} of a format is replaced by an argument. Cards, durations,
// resources, commands and phrases become phrases, and anything else becomes text.
func New(format string, args ...any) *conclavev1.Sentence {
	s := &conclavev1.Sentence{}
	for i, literal := range strings.Split(format, "{}") {
		if i > 0 {
			add(s, phrase(args[i-1]))
		}
		if literal != "" {
			add(s, text(literal))
		}
	}
	return s
}

func add(s *conclavev1.Sentence, p *conclavev1.Phrase) {
	if n := len(s.Phrases); n > 0 && s.Phrases[n-1].GetText() != "" && p.GetText() != "" {
		s.Phrases[n-1] = text(s.Phrases[n-1].GetText() + p.GetText())
		return
	}
	s.Phrases = append(s.Phrases, p)
}

func text(t string) *conclavev1.Phrase {
	return &conclavev1.Phrase{Kind: &conclavev1.Phrase_Text{Text: t}}
}

func phrase(arg any) *conclavev1.Phrase {
	switch arg := arg.(type) {
	case *conclavev1.Phrase:
		return arg
	case *conclavev1.ResourceRef:
		return &conclavev1.Phrase{Kind: &conclavev1.Phrase_Resource{Resource: arg}}
	case *conclavev1.CommandLine:
		return &conclavev1.Phrase{Kind: &conclavev1.Phrase_Command{Command: arg}}
	case *logv1.Card:
		return &conclavev1.Phrase{Kind: &conclavev1.Phrase_Holder{Holder: &conclavev1.Card{
			Identity: arg.GetIdentity(), Host: arg.GetHost(), Pid: arg.GetPid(), Purpose: arg.GetPurpose(),
		}}}
	case time.Duration:
		return &conclavev1.Phrase{Kind: &conclavev1.Phrase_Duration{Duration: durationpb.New(arg)}}
	}
	return text(fmt.Sprint(arg))
}

// Time returns a Unix time in milliseconds, for the reader's time zone.
func Time(ms int64) *conclavev1.Phrase { return TimeIn(ms, "") }

// TimeIn is Time for a named time zone.
func TimeIn(ms int64, zone string) *conclavev1.Phrase {
	if ms == 0 {
		return text("an unknown time")
	}
	return &conclavev1.Phrase{Kind: &conclavev1.Phrase_Time{Time: translate.Timestamp(ms)}, TimeZone: zone}
}

// Millis returns a duration in milliseconds.
func Millis(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond }

// Ref returns a reference to a resource.
func Ref(kind conclavev1.ResourceKind, name string) *conclavev1.ResourceRef {
	return &conclavev1.ResourceRef{Kind: kind, Name: name}
}

// Command returns a command of the CLI. rest follows its arguments.
func Command(command, rest string, arguments ...any) *conclavev1.CommandLine {
	line := &conclavev1.CommandLine{Command: command, Rest: rest}
	for _, argument := range arguments {
		line.Arguments = append(line.Arguments, fmt.Sprint(argument))
	}
	return line
}

// Count returns a number with a singular or plural noun, such as "1 job" or "2 jobs".
func Count(n int64, noun string) string { return Choose(n, noun, noun+"s") }

// Choose returns a number with the singular or the plural form of what follows it.
func Choose(n int64, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return strconv.FormatInt(n, 10) + " " + many
}
