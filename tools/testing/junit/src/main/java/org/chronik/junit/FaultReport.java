package org.chronik.junit;

import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/** The faults that have fired, and their effects. chronik-controls(7) lists the members of the entries. */
public final class FaultReport {
    private final Map<String, Object> members;

    FaultReport(Map<String, Object> members) {
        this.members = members;
    }

    /** Null without chaos. */
    public Long seed() {
        return (Long) members.get("seed");
    }

    public List<Map<String, Object>> faults() {
        return Json.objects(members.get("faults"));
    }

    /** The offsets that were delivered again. */
    public List<Map<String, Object>> redelivered() {
        return Json.objects(members.get("redelivered"));
    }

    /** Always empty: a group without a redelivery fails the report. */
    public List<String> spared() {
        return ((List<?>) members.get("spared")).stream().map(String::valueOf).collect(Collectors.toList());
    }

    /** The records that are stored more than once. */
    public List<Map<String, Object>> duplicates() {
        return Json.objects(members.get("duplicates"));
    }

    @Override
    public String toString() {
        return Json.write(members);
    }
}
