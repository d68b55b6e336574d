/* What /metrics tells of the process, under the names that Prometheus' own clients use. */
#include "node/telemetry/metrics_process.h"

#include <dirent.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "platform/base/prometheus.h"
#include "platform/base/put.h"

static bool read_proc(const char *path, const char *begins, char *text, size_t size) {
    FILE *f = fopen(path, "re");
    bool found = false;
    while (f && !found && fgets(text, (int)size, f)) found = strncmp(text, begins, strlen(begins)) == 0;
    if (f) fclose(f);
    return found;
}

/* The 22nd field of /proc/self/stat, which comes after a name that may hold anything, is in ticks since the boot. */
double cnk_telemetry_metrics_process_started(void) {
    char text[2048];
    unsigned long long ticks = 0, boot = 0;
    if (!read_proc("/proc/self/stat", "", text, sizeof text)) return 0;
    const char *p = strrchr(text, ')');
    for (int field = 2; p && field < 22; field++) p = strchr(p + 1, ' ');
    if (!p || sscanf(p, "%llu", &ticks) != 1) return 0;
    if (!read_proc("/proc/stat", "btime ", text, sizeof text) || sscanf(text, "btime %llu", &boot) != 1) return 0;
    return (double)boot + (double)ticks / (double)sysconf(_SC_CLK_TCK);
}

/* Linux tells it as the directory's size (from 6.2 on); before, the entries are counted: ".", ".." and its own are none. */
static uint64_t open_files(void) {
    struct stat st;
    uint64_t n = 0;
    if (stat("/proc/self/fd", &st) == 0 && st.st_size > 0) return (uint64_t)st.st_size;
    DIR *d = opendir("/proc/self/fd");
    while (d && readdir(d)) n++;
    if (d) closedir(d);
    return n > 3 ? n - 3 : 0;
}

void cnk_telemetry_metrics_process(cnk_writer *w, double started) {
    struct rusage use = {0};
    struct rlimit files = {0, 0};
    char text[256];
    unsigned long long pages = 0, resident = 0;
    uint64_t page = (uint64_t)sysconf(_SC_PAGESIZE);
    getrusage(RUSAGE_SELF, &use);
    getrlimit(RLIMIT_NOFILE, &files);
    if (read_proc("/proc/self/statm", "", text, sizeof text)) sscanf(text, "%llu %llu", &pages, &resident);
    cnk_prometheus_head(w, "process_cpu_seconds_total", "counter", "CPU time of the process, user and system.");
    cnk_put(w, "process_cpu_seconds_total");
    cnk_prometheus_number(w, (double)(use.ru_utime.tv_sec + use.ru_stime.tv_sec) +
                                 (double)(use.ru_utime.tv_usec + use.ru_stime.tv_usec) / 1e6);
    cnk_prometheus_one(w, "process_resident_memory_bytes", "gauge", "Resident memory of the process.", resident * page);
    cnk_prometheus_one(w, "process_virtual_memory_bytes", "gauge", "Virtual memory of the process.", pages * page);
    cnk_prometheus_one(w, "process_open_fds", "gauge", "Open file descriptors.", open_files());
    cnk_prometheus_one(w, "process_max_fds", "gauge", "Limit of open file descriptors.", (uint64_t)files.rlim_cur);
    cnk_prometheus_head(w, "process_start_time_seconds", "gauge", "When the process started, Unix time.");
    cnk_put(w, "process_start_time_seconds");
    cnk_prometheus_number(w, started);
}
