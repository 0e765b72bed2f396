//! Lays out the panels and renders Grafana's dashboard JSON.

use std::fmt::Write as _;

use anyhow::Context;
use serde_json::{Value, json};

use super::{
    MetricLabels, check_expression,
    panels::{OVERVIEW, Panel, PanelKind, ROWS},
};
use crate::generate::yaml;

/// Grafana's grid is 24 wide.
const WIDTH: u32 = 24;

/// Gives panels their IDs and positions.
#[derive(Default)]
struct Grid {
    last_id: u32,
    x: u32,
    y: u32,
    /// Height of the line that is being filled.
    line: u32,
}

/// Renders the dashboard.
pub(super) fn json(families: &MetricLabels) -> anyhow::Result<String> {
    let mut grid = Grid::default();
    let mut panels = grid.place_all(OVERVIEW, families)?;
    for row in ROWS {
        let mut heading = grid.place(json!({"type": "row", "title": row.title, "collapsed": true}), WIDTH, 1);
        let y = grid.y;
        heading["panels"] = grid.place_all(row.panels, families)?.into();
        // The panels of a collapsed row take no space.
        (grid.x, grid.y, grid.line) = (WIDTH, y, 1);
        panels.push(heading);
    }
    serialize(&panels)
}

impl Grid {
    fn place_all(&mut self, panels: &[Panel], families: &MetricLabels) -> anyhow::Result<Vec<Value>> {
        let place = |panel: &Panel| {
            for (query, _) in panel.queries {
                check_expression(query, families).with_context(|| format!("panel `{}`", panel.title))?;
            }
            let (width, height) = match panel.kind {
                PanelKind::Stat | PanelKind::Alarm | PanelKind::Verdict => (4, 4),
                PanelKind::Lines => (8, 8),
                PanelKind::Table => (12, 8),
            };
            Ok(self.place(render(panel), width, height))
        };
        panels.iter().map(place).collect()
    }

    fn place(&mut self, mut panel: Value, width: u32, height: u32) -> Value {
        if self.x + width > WIDTH {
            (self.x, self.y, self.line) = (0, self.y + self.line, 0);
        }
        self.last_id += 1;
        panel["id"] = json!(self.last_id);
        panel["gridPos"] = json!({"x": self.x, "y": self.y, "w": width, "h": height});
        self.x += width;
        self.line = self.line.max(height);
        panel
    }
}

fn render(panel: &Panel) -> Value {
    let targets = panel.queries.iter().zip('A'..='Z').map(|((query, legend), id)| {
        let expression = query.replace("$sel", "job=~\"$job\",pod=~\"$pod\"").replace("$rate", "$__rate_interval");
        // Only graphs use range queries. With one, a stat panel would keep its last value after all replicas are gone.
        json!({"refId": id, "expr": expression, "legendFormat": legend, "instant": panel.kind != PanelKind::Lines})
    });
    let mut rendered = json!({
        "type": "stat",
        "title": panel.title,
        "datasource": {"type": "prometheus", "uid": "$datasource"},
        "fieldConfig": {"defaults": {"unit": panel.unit}, "overrides": []},
        "targets": targets.collect::<Value>(),
    });
    let (defaults, neutral) = (&mut rendered["fieldConfig"]["defaults"], json!({"color": "text", "value": null}));
    defaults["thresholds"] = json!({"mode": "absolute", "steps": [neutral]});
    match panel.kind {
        PanelKind::Stat => {}
        PanelKind::Alarm => defaults["thresholds"]["steps"] = json!([neutral, {"color": "red", "value": 1}]),
        PanelKind::Verdict => {
            defaults["mappings"] = json!([{"type": "value", "options": {
                "0": {"text": "ok", "color": "green"},
                "1": {"text": "warning", "color": "orange"},
                "2": {"text": "error", "color": "red"},
            }}]);
        }
        PanelKind::Lines => rendered["type"] = json!("timeseries"),
        PanelKind::Table => {
            defaults["noValue"] = json!("none");
            rendered["type"] = json!("table");
            rendered["targets"][0]["format"] = json!("table");
            rendered["transformations"] = json!([
                {"id": "organize", "options": {
                    "excludeByName": {"Time": true, "Value": true},
                    "indexByName": {"workload_namespace": 0, "workload": 1, "subject": 2, "reason": 3, "severity": 4},
                    "renameByName": {"workload_namespace": "namespace", "workload_kind": "kind"},
                }},
                {"id": "sortBy", "options": {"sort": [{"field": "severity"}]}},
            ]);
        }
    }
    rendered
}

/// Puts each panel on a line of its own, for readable diffs.
fn serialize(panels: &[Value]) -> anyhow::Result<String> {
    let variable = |name: &str, label: &str| {
        json!({
            "type": "query", "name": name, "label": label, "includeAll": true, "multi": true, "refresh": 2,
            "allValue": ".*", "current": {"text": "All", "value": "$__all"},
            "datasource": {"type": "prometheus", "uid": "$datasource"},
            "query": format!("label_values(mcdns_generation, {name})"),
        })
    };
    let frame = json!({
        "uid": "mcdns",
        "title": "mcdns",
        "tags": ["dns", "mcdns"],
        "schemaVersion": 39,
        "editable": true,
        "refresh": "30s",
        "time": {"from": "now-6h", "to": "now"},
        "templating": {"list": [
            {"type": "datasource", "name": "datasource", "label": "Data source", "query": "prometheus"},
            variable("job", "Job"),
            variable("pod", "Pod"),
        ]},
    });
    let mut text = "{\n".to_owned();
    for (key, value) in yaml::sorted(&frame).as_object().into_iter().flatten() {
        writeln!(text, "  {}: {},", json!(key), serde_json::to_string(value)?)?;
    }
    let lines: Vec<String> =
        panels.iter().map(|panel| serde_json::to_string(&yaml::sorted(panel))).collect::<Result<_, _>>()?;
    let mut lines = lines.join(",\n    ");
    for before in ['[', ','] {
        lines = lines.replace(&format!("{before}{{\"datasource\""), &format!("{before}\n      {{\"datasource\""));
    }
    writeln!(text, "  \"panels\": [\n    {lines}\n  ]\n}}")?;
    Ok(text)
}
