package main

import (
	"strings"
)

// equivalents maps the commands of other tools to their equivalents in Conclave. An equivalent is
// destructive only if the original clearly is, because the user may mean something else.
var equivalents = map[string]string{
	// Redis, etcdctl, consul, zkCli
	"set":               "conclave put KEY VALUE",
	"mset":              "conclave txn",
	"ls":                "conclave get --prefix PREFIX --keys-only",
	"keys":              "conclave get --prefix PREFIX --keys-only",
	"scan":              "conclave get --prefix PREFIX",
	"list":              "conclave get --prefix PREFIX",
	"range":             "conclave get --prefix PREFIX",
	"kv get":            "conclave get KEY",
	"kv put":            "conclave put KEY VALUE",
	"kv delete":         "conclave del KEY",
	"kv export":         "conclave snapshot save FILE",
	"kv":                "conclave get, conclave put",
	"create":            "conclave put KEY VALUE",
	"incr":              "conclave counter add NAME 1",
	"incrby":            "conclave counter add NAME N",
	"decr":              "conclave counter add NAME -- -1",
	"setnx":             "conclave lock NAME -- COMMAND",
	"semaphore":         "conclave lock NAME --slots N -- COMMAND",
	"leader":            "conclave election show NAME",
	"exists":            "conclave get KEY",
	"stat":              "conclave get KEY",
	"hget":              "conclave get KEY",
	"hset":              "conclave put KEY VALUE",
	"publish":           "conclave put KEY VALUE",
	"event":             "conclave watch KEY",
	"expire":            "conclave lease grant",
	"ttl":               "conclave lease get LEASE",
	"session":           "conclave lease list",
	"lpush":             "conclave queue put QUEUE BODY",
	"rpush":             "conclave queue put QUEUE BODY",
	"blpop":             "conclave queue take QUEUE -- COMMAND",
	"brpop":             "conclave queue take QUEUE -- COMMAND",
	"subscribe":         "conclave watch KEY",
	"monitor":           "conclave watch --prefix ''",
	"info":              "conclave endpoint status",
	"ping":              "conclave endpoint health",
	"health":            "conclave endpoint health",
	"members":           "conclave member list",
	"operator":          "conclave member, conclave move-leader",
	"catalog":           "conclave service list",
	"services":          "conclave service list",
	"agent":             "conclave server",
	"start":             "conclave server",
	"defrag":            "etcdctl defrag",
	"alarm":             "conclave endpoint health",
	"acl":               "conclave user, conclave role",
	"save":              "conclave snapshot save --all FILE",
	"backup":            "conclave snapshot save --all FILE",
	"restore":           "conclave snapshot restore FILE",
	"kv list":           "conclave get --prefix PREFIX",
	"kv ls":             "conclave get --prefix PREFIX --keys-only",
	"mget":              "conclave get --prefix PREFIX",
	"cat":               "conclave get KEY",
	"setex":             "conclave put --lease LEASE KEY VALUE",
	"dbsize":            "conclave get --prefix '' --count-only",
	"select":            "conclave get --namespace NAME KEY",
	"multi":             "conclave txn",
	"decrby":            "conclave counter add NAME -- -N",
	"psubscribe":        "conclave watch --prefix PREFIX",
	"lpop":              "conclave queue take QUEUE",
	"rpop":              "conclave queue take QUEUE",
	"push":              "conclave queue put QUEUE BODY",
	"pop":               "conclave queue take QUEUE",
	"llen":              "conclave queue stats QUEUE",
	"lrange":            "conclave queue peek QUEUE",
	"enqueue":           "conclave queue put QUEUE BODY",
	"dequeue":           "conclave queue take QUEUE",
	"jobs":              "conclave queue list",
	"ack":               "conclave queue ack QUEUE JOB RECEIPT",
	"nack":              "conclave queue nack QUEUE JOB RECEIPT",
	"session create":    "conclave lease grant",
	"keepalive":         "conclave lease keep-alive LEASE",
	"acquire":           "conclave lock NAME -- COMMAND",
	"campaign":          "conclave elect NAME VALUE -- COMMAND",
	"register":          "conclave service register SERVICE ADDRESS -- COMMAND",
	"services register": "conclave service register SERVICE ADDRESS -- COMMAND",
	"catalog nodes":     "conclave member list",
	"nodes":             "conclave member list",
	"node":              "conclave member list",
	"cluster":           "conclave member list, conclave endpoint status",
	"bgsave":            "conclave snapshot save --all FILE",
	"cron":              "conclave schedule create",
	"whoami":            "conclave auth status",
}

// equivalent returns the Conclave equivalent of another tool's command line, or "" if none is
// known.
func equivalent(args []string) string {
	if len(args) > 1 {
		if here := equivalents[strings.ToLower(args[0]+" "+args[1])]; here != "" {
			return here
		}
	}
	return equivalents[strings.ToLower(args[0])]
}
