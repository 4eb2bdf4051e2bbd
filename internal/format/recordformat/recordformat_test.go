package recordformat

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// declared returns the constants in the packages that write records, by name. The pattern captures a name and a number.
func declared(t *testing.T, pattern string) map[string]byte {
	t.Helper()
	found, constant := make(map[string]byte), regexp.MustCompile(pattern)
	for _, dir := range []string{"../keys", "../../../recipes", "../../../statemachine", "../../../statemachine/mvcc"} {
		files, _ := filepath.Glob(dir + "/*.go")
		for _, file := range files {
			source, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			for _, match := range constant.FindAllStringSubmatch(string(source), -1) {
				number, err := strconv.ParseUint(match[2], 0, 8)
				if err != nil {
					t.Fatalf("%s: give %s a literal number: %v", file, match[1], err)
				}
				found[match[1]] = byte(number)
			}
		}
	}
	if len(found) == 0 {
		t.Fatalf("no constant matches %s", pattern)
	}
	return found
}

// Promise S4.
func TestEveryTableAndKindHasAFormat(t *testing.T) {
	for name, number := range declared(t, `(\w+) +Table = (\w+)`) {
		if _, ok := tables[keys.Table(number)]; !ok && keys.Where(keys.Table(number)) != keys.Derived {
			t.Errorf("the table %s has no format: add it to tables.go", name)
		}
	}
	for table, pattern := range map[keys.Table]string{
		keys.Timer: `(\w+) +timerKind = (\w+)`, keys.LeaseOwns: `(\w+) +ownedKind = (\w+)`, keys.Place: `(\w+) +placeKind = (\w+)`,
		keys.Meta: `\b([mM]eta[A-Z]\w+) +(?:uint8 )?= (\d\w*)`,
	} {
		for name, number := range declared(t, pattern) {
			if _, ok := tables[table].kinds[number]; !ok {
				t.Errorf("the kind %s has no format: add it to tables.go", name)
			}
		}
	}
	for name, number := range declared(t, `\b(ending[A-Z]\w+) += (\d+)`) {
		if tables[keys.Meta].kinds[0x19].values.format(uint64(number)) == Unknown {
			t.Errorf("the value %s has no format: add it to tables.go", name)
		}
	}
}

// Promise S4.
func TestEveryFieldHasAFormat(t *testing.T) {
	var checkMessage func(protoreflect.MessageDescriptor)
	checkMessage = func(message protoreflect.MessageDescriptor) {
		for i := range message.Fields().Len() {
			field := message.Fields().Get(i)
			if numbers[message.Name()].format(uint64(field.Number())) == Unknown {
				t.Errorf("%s has no format: add it to tables.go", field.FullName())
			}
			if field.Message() != nil && !field.IsMap() {
				checkMessage(field.Message())
			}
			for j := 0; field.Enum() != nil && j < field.Enum().Values().Len(); j++ {
				if value := field.Enum().Values().Get(j); numbers[field.Enum().Name()].format(uint64(value.Number())) == Unknown {
					t.Errorf("%s has no format: add it to tables.go", value.FullName())
				}
			}
		}
	}
	var check func(layout)
	check = func(l layout) {
		if l.message != nil {
			checkMessage(l.message.ProtoReflect().Descriptor())
		}
		for _, kind := range l.kinds {
			check(kind)
		}
	}
	for _, table := range tables {
		check(table)
	}
}

func TestOf(t *testing.T) {
	encode := func(m proto.Message) []byte {
		value, err := proto.Marshal(m)
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
	in := func(table keys.Table) []byte { return keys.Prefix(1, table) }
	timer := func(kind byte) []byte { return keys.U8(keys.I64(in(keys.Timer), 1000), kind) }
	laned := &storagev1.ScheduleRecord{Schedule: &logv1.Schedule{Job: &logv1.Enqueue{Lane: "a"}}}
	for _, test := range []struct {
		name       string
		key, value []byte
		want       uint32
	}{
		{"key", in(keys.Latest), []byte("any bytes"), base},
		{"job", in(keys.Job), encode(&storagev1.JobRecord{State: 4, Headers: map[string]string{"a": "b"}}), base},
		{"job with a stack trace", in(keys.Job), encode(&storagev1.JobRecord{Stack: "main"}), 14},
		{"schedule with a lane", in(keys.Schedule), encode(laned), 14},
		{"index of a lane", in(keys.LaneJob), nil, 14},
		{"end of a pause", timer(13), nil, 14},
		{"expired session", keys.U8(in(keys.Meta), 0x19), []byte{0}, 9},
		{"restored session", keys.U8(in(keys.Meta), 0x19), []byte{2}, 14},
		{"unknown table", in(0xEE), nil, Unknown},
		{"unknown timer", timer(200), nil, Unknown},
		{"timer without a kind", in(keys.Timer), nil, Unknown},
		{"unknown state", in(keys.Job), encode(&storagev1.JobRecord{State: 99}), Unknown},
		{"unknown field", in(keys.Counter), encode(&storagev1.JobRecord{Stack: "main"}), Unknown},
		{"truncated value", in(keys.Job), []byte{0x22, 9}, Unknown},
	} {
		if got := Of(test.key, test.value); got != test.want {
			t.Errorf("%s has format %d, want %d", test.name, got, test.want)
		}
	}
}
