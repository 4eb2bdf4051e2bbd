package main

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// codec is a Java type with its default value. read is an expression that reads a value from the
// parser p, and write is the format of a statement that writes a value to the generator g.
type codec struct{ plain, boxed, zero, read, write string }

// inJSON returns the codec of a type for which the class Json has methods.
func inJSON(plain, boxed, zero, suffix string) codec {
	return codec{plain, boxed, zero, "Json.read" + suffix + "(p)", "Json.write" + suffix + "(g, %s);"}
}

// scalars has the types of the protos that need no generated class.
var scalars = map[string]codec{
	"string":                    {"String", "String", `""`, "Json.readString(p)", "g.writeString(%s);"},
	"bool":                      {"boolean", "Boolean", "false", "p.getBooleanValue()", "g.writeBoolean(%s);"},
	"int32":                     {"int", "Integer", "0", "(int) Json.readLong(p)", "g.writeNumber(%s);"},
	"uint32":                    {"int", "Integer", "0", "(int) Json.readLong(p)", "g.writeNumber(%s);"},
	"bytes":                     {"byte[]", "byte[]", "null", "p.getBinaryValue()", "g.writeBinary(%s);"},
	"int64":                     inJSON("long", "Long", "0", "Long"),
	"uint64":                    inJSON("long", "Long", "0", "Unsigned"),
	"google.protobuf.Duration":  inJSON("Duration", "Duration", "null", "Duration"),
	"google.protobuf.Timestamp": inJSON("Instant", "Instant", "null", "Instant"),
	"map<string, string>":       inJSON("Map<String, String>", "", "Map.of()", "Map"),
}

// field is a field of a message's class.
type field struct {
	protoreflect.FieldDescriptor
	// protoType is a key of scalars, or the name of a generated class.
	protoType string
}

// fieldsOf omits the fields with arbitrary JSON, which the client sends as text.
func fieldsOf(message protoreflect.MessageDescriptor) (fields []field) {
	for i := range message.Fields().Len() {
		d := message.Fields().Get(i)
		if f := (field{d, protoType(d)}); f.protoType != "google.protobuf.Value" {
			fields = append(fields, f)
		}
	}
	return fields
}

func protoType(d protoreflect.FieldDescriptor) string {
	switch {
	case d.IsMap():
		return fmt.Sprintf("map<%s, %s>", protoType(d.MapKey()), protoType(d.MapValue()))
	case d.Message() != nil:
		return className(d.Message())
	case d.Enum() != nil:
		return className(d.Enum())
	}
	return d.Kind().String()
}

// codec returns the codec of the field's value, or of each item of a list.
func (f field) codec() codec {
	if scalar, ok := scalars[f.protoType]; ok {
		return scalar
	}
	zero := "null"
	if f.Enum() != nil {
		zero = f.protoType + ".UNSPECIFIED"
	}
	return codec{f.protoType, f.protoType, zero, f.protoType + ".read(p)", "%s.write(g);"}
}

// javaName avoids a keyword and a final method of Object.
func (f field) javaName() string {
	if name := f.JSONName(); name == "protected" || name == "wait" {
		return name + "Field"
	}
	return f.JSONName()
}

// declared returns the field's type and default value. An optional field and a member of a oneof are null until set.
func (f field) declared() (javaType, zero string) {
	switch c := f.codec(); {
	case f.IsList():
		return "List<" + c.boxed + ">", "List.of()"
	case f.ContainingOneof() != nil:
		return c.boxed, "null"
	default:
		return c.plain, c.zero
	}
}

// reader returns the statement that reads the field into the message m.
func (f field) reader() string {
	if f.IsList() {
		return fmt.Sprintf("{ m.%s = new ArrayList<>(); for (Json.beginArray(p); Json.nextItem(p); ) m.%[1]s.add(%s); }", f.javaName(), f.codec().read)
	}
	return fmt.Sprintf("m.%s = %s;", f.javaName(), f.codec().read)
}

// writer returns the statement that writes the field. It omits a default value, so that a node that
// does not know the field accepts the request.
func (f field) writer() string {
	name := f.javaName()
	_, zero := f.declared()
	present := name + " != " + zero
	if zero == `""` || strings.HasSuffix(zero, ".of()") {
		present = "!" + name + ".isEmpty()"
	}
	value := fmt.Sprintf(f.codec().write, name)
	if f.IsList() {
		value = fmt.Sprintf("g.writeStartArray(); for (var v : %s) %s g.writeEndArray();", name, fmt.Sprintf(f.codec().write, "v"))
	}
	return fmt.Sprintf("if (%s) { g.writeFieldName(%q); %s }", present, f.JSONName(), value)
}
