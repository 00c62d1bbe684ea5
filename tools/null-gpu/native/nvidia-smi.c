// A stand-in for nvidia-smi that describes the null GPUs. Like the real one, it ignores CUDA_VISIBLE_DEVICES.
// It supports -L, --query-gpu, --query-compute-apps, --id and --format=csv[,noheader][,nounits].
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "null-gpu.h"

// These are nvidia-smi's own exit codes.
enum { EXIT_INVALID_ARGUMENT = 2, EXIT_NOT_FOUND = 6, EXIT_LOST = 15 };

typedef struct {
  char value[TEXT_SIZE];
  // The unit is null for a field that has none.
  const char *unit;
} Cell;

static bool is(const char *text, const char *expected) { return strcmp(text, expected) == 0; }

// Ends the program if the field is unknown.
static Cell cell_of(const char *field, int index) {
  Cell cell = {0};
#define SET(unit_, ...) (cell.unit = unit_, snprintf(cell.value, TEXT_SIZE, __VA_ARGS__))
  if (is(field, "index")) SET(NULL, "%d", index);
  else if (is(field, "count")) SET(NULL, "%d", gpu_count());
  else if (is(field, "uuid") || is(field, "gpu_uuid")) gpu_uuid_text(index, cell.value);
  else if (is(field, "name") || is(field, "gpu_name")) SET(NULL, GPU_NAME);
  else if (is(field, "pci.bus_id") || is(field, "gpu_bus_id")) SET(NULL, "00000000:%02X:00.0", gpu_pci_bus(index));
  else if (is(field, "driver_version")) SET(NULL, "%s", driver_version());
  else if (is(field, "compute_cap")) SET(NULL, "%d.%d", capability_major(), capability_minor());
  else if (is(field, "compute_mode")) SET(NULL, "Default");
  else if (is(field, "mig.mode.current")) SET(NULL, "Disabled");
  else if (is(field, "memory.total")) SET("MiB", "%zu", gpu_total_bytes(index) >> 20);
  else if (is(field, "memory.free")) SET("MiB", "%zu", gpu_free_bytes(index) >> 20);
  else if (is(field, "memory.used")) SET("MiB", "%zu", (gpu_total_bytes(index) - gpu_free_bytes(index)) >> 20);
  else if (is(field, "utilization.gpu")) SET("%", "0");
  else if (is(field, "temperature.gpu")) SET(NULL, "30");
  else if (is(field, "power.draw")) SET("W", "70.00");
  else {
    printf("Field \"%s\" is not a valid field to query.\n", field);
    exit(EXIT_INVALID_ARGUMENT);
  }
#undef SET
  return cell;
}

static void print_row(const char *fields, int index, bool is_header, bool with_units) {
  char *copy = strdup(fields);
  char *rest = copy;
  for (char *field; (field = strsep(&rest, ",")) != NULL;) {
    Cell cell = cell_of(field, index);
    fputs(is_header ? field : cell.value, stdout);
    if (cell.unit != NULL && (is_header || with_units)) printf(is_header ? " [%s]" : " %s", cell.unit);
    fputs(rest == NULL ? "\n" : ", ", stdout);
  }
  free(copy);
}

// An id is an index, a whole UUID or a PCI bus id.
static bool is_selected(const char *ids, int index) {
  if (ids == NULL) return true;
  char *copy = strdup(ids);
  char *rest = copy;
  bool found = false;
  for (char *id; !found && (id = strsep(&rest, ",")) != NULL;) {
    found = is(id, cell_of("index", index).value) || is(id, cell_of("uuid", index).value) ||
            is(id, cell_of("pci.bus_id", index).value);
  }
  free(copy);
  return found;
}

int main(int argc, char **argv) {
  static const struct option options[] = {
      {"list-gpus", no_argument, NULL, 'L'},       {"id", required_argument, NULL, 'i'},
      {"query-gpu", required_argument, NULL, 'g'}, {"query-compute-apps", required_argument, NULL, 'a'},
      {"format", required_argument, NULL, 'f'},    {0},
  };
  const char *fields = NULL, *ids = NULL, *format = "csv";
  for (int option; (option = getopt_long(argc, argv, "Li:", options, NULL)) != -1;) {
    if (option == 'g') fields = optarg;
    else if (option == 'i') ids = optarg;
    else if (option == 'f') format = optarg;
    else if (option == 'a') return 0;  // No process is ever listed.
    else if (option != 'L') return EXIT_INVALID_ARGUMENT;
  }

  int lost = integer_setting("NULL_GPU_LOST", -1);
  if (lost >= 0 && is_selected(ids, lost)) {
    printf("Unable to determine the device handle for GPU 0000:%02X:00.0: GPU is lost.  Reboot the system to recover this GPU\n",
           gpu_pci_bus(lost));
    return EXIT_LOST;
  }

  int num_printed = 0;
  for (int index = 0; index < gpu_count(); index++) {
    if (!is_selected(ids, index)) continue;
    if (fields == NULL) {
      printf("GPU %d: %s (UUID: %s)\n", index, GPU_NAME, cell_of("uuid", index).value);
    } else {
      if (num_printed == 0 && strstr(format, "noheader") == NULL) print_row(fields, index, true, true);
      print_row(fields, index, false, strstr(format, "nounits") == NULL);
    }
    num_printed++;
  }
  if (num_printed > 0) return 0;
  puts("No devices were found");
  return EXIT_NOT_FOUND;
}
